package controller

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// Loop describes a hot loop: ten times in a row, a key was triggered only by changes to fields that it then wrote again, or by the
// deletion of an object that it had just created and then created again.
type Loop struct {
	// Trigger is an event that has repeated the loop. Its Type is TriggerChanged or TriggerDeleted.
	Trigger Trigger
	// OwnWrite is true if that event came from the key's own write. Otherwise it is a deletion, or another writer's change.
	OwnWrite bool
}

// String names the object, the fields and the other writer.
func (l Loop) String() string {
	t := l.Trigger
	switch {
	case l.isDeletion():
		return fmt.Sprintf("hot loop: %s keeps being deleted as soon as it is created", t.describeObject())
	case l.OwnWrite:
		return fmt.Sprintf("hot loop: each reconcile changes %s of %s, which triggers the next", t.describeFields(), t.describeObject())
	}
	writer := "another writer"
	if t.Manager != "" {
		writer = fmt.Sprintf("field manager %q", t.Manager)
	}
	return fmt.Sprintf("hot loop: %s keeps changing %s of %s, and each reconcile changes it back",
		writer, t.describeFields(), t.describeObject())
}

func (l *Loop) isDeletion() bool { return l != nil && l.Trigger.Type == TriggerDeleted }

const (
	// loopThreshold is how many repetitions in a row make a loop.
	loopThreshold = 10
	// reactionTime is how long after a write an event may still be a reaction to it.
	reactionTime = 3 * time.Second
	// maxTrackedPerKey is how many triggers and written objects of one key a loopDetector follows.
	maxTrackedPerKey = 1000
)

// loopDetector finds out whether one key is in a hot loop.
//
// A request does not say which of its fields differ from the object's. So the detector waits for the key's own event, which is the
// one with the resourceVersion of the response. The fields in that event are those that the key writes. Reading responses
// costs time, and so it begins only when a key is triggered within reactionTime of its own write.
//
// The zero value knows nothing. The tracker's mutex guards it.
type loopDetector struct {
	wroteAt        time.Time // the end of the latest reconcile that has written something
	objects        map[types.UID]*writtenObject
	previousWrites []write // of that reconcile

	repetitions int
	repeatedAt  time.Time
	cause       *Loop // of the repetitions
}

// writtenObject is an object that the key has written lately.
type writtenObject struct {
	createdAt time.Time // zero unless the key has created it
	writes    []write   // the latest, and those within reactionTime before it

	// What the latest own events have changed.
	fields           []string
	raisesGeneration bool
}

// loop returns the loop that the key is in, or nil.
func (d *loopDetector) loop() *Loop {
	if d.repetitions < loopThreshold {
		return nil
	}
	return d.cause
}

// isActive reports whether the key has written lately, so that its triggers and writes have to be followed.
func (d *loopDetector) isActive() bool { return !d.wroteAt.IsZero() }

// hasExpired reports whether a trigger at this time is too late to belong to a loop.
func (d *loopDetector) hasExpired(at time.Time) bool {
	return d.loop() == nil && at.Sub(d.wroteAt) >= reactionTime
}

// reconcileRecord is what a loopDetector learns from one reconcile.
type reconcileRecord struct {
	triggers           []*Trigger
	hasOmittedTriggers bool
	laterTriggers      []*Trigger // that have arrived during the reconcile
	hasFailed          bool
	hasWritten         bool
	writes             []write // empty unless the detector was active
}

// observe is called after each reconcile.
func (d *loopDetector) observe(r reconcileRecord, now time.Time) {
	r.writes = slices.DeleteFunc(r.writes, func(w write) bool { return d.changedNothing(w, r) })
	if d.loop() == nil {
		d.countRepetition(r, now)
	} else {
		d.continueOrEndLoop(r, now)
	}
	d.learnFrom(r.triggers)
	d.remember(r.writes)
	if r.hasWritten {
		d.wroteAt, d.previousWrites = now, r.writes
	}
}

// countRepetition is for a key that is not in a loop yet. Anything that may be progress starts the count anew.
func (d *loopDetector) countRepetition(r reconcileRecord, now time.Time) {
	cause := d.findCause(r.triggers, r.writes)
	isRecreating := cause.isDeletion() || d.cause.isDeletion()
	isProgress := func(t *Trigger) bool {
		if o := d.objects[t.uid]; isRecreating && o != nil && o.isJustCreatedAt(t) { // it may get a status or a finalizer first
			return false
		}
		return t.Type == TriggerAdded || !d.isRelated(t, r.writes)
	}
	hasSettled := d.cause != nil && d.cause.OwnWrite && cause == nil && len(r.writes) == 0 && !r.hasFailed

	switch {
	case r.hasOmittedTriggers, slices.ContainsFunc(r.triggers, isProgress), hasSettled:
		d.repetitions, d.cause = 0, nil
	case cause != nil:
		d.repetitions, d.repeatedAt = d.repetitions+1, now
		// Keep blaming another writer: a reconcile that has only seen the event of its own repair would blame itself.
		if d.cause == nil || d.cause.OwnWrite || !cause.OwnWrite {
			d.cause = cause
		}
	}
}

// continueOrEndLoop is for a key that is in a loop. Other events do not end a loop that goes on in spite of them, and what the key
// writes because of them does not prolong it.
func (d *loopDetector) continueOrEndLoop(r reconcileRecord, now time.Time) {
	isRepetition := func(t *Trigger) bool {
		first := &d.cause.Trigger
		return t.uid == first.uid && haveCommonField(t.Fields, first.Fields) && slices.ContainsFunc(r.writes, t.isRewrittenBy)
	}
	mayGoOn := !d.cause.OwnWrite || len(r.writes) > 0 // the other writer or the watch may be slower than the backoff

	switch cause := d.findCause(r.triggers, r.writes); {
	case cause != nil && !cause.OwnWrite:
		d.cause, d.repeatedAt = cause, now
	case d.cause.OwnWrite && slices.ContainsFunc(r.triggers, isRepetition):
		d.repeatedAt = now
	case !mayGoOn || now.Sub(d.repeatedAt) >= reactionTime:
		*d = loopDetector{}
	}
}

// changedNothing reports whether the response to a write had a resourceVersion that was known before.
func (d *loopDetector) changedNothing(w write, r reconcileRecord) bool {
	hasSameVersion := func(earlier write) bool { return earlier.resourceVersion == w.resourceVersion }
	if o := d.objects[w.uid]; o != nil && slices.ContainsFunc(o.writes, hasSameVersion) {
		return true
	}
	wasKnown := func(t *Trigger) bool {
		return t.uid == w.uid && t.resourceVersion == w.resourceVersion && !w.hasCaused(t)
	}
	return slices.ContainsFunc(r.triggers, wasKnown) || slices.ContainsFunc(r.laterTriggers, wasKnown)
}

// findCause returns a trigger that repeats an earlier one and that the writes will cause again, if possible one of another writer.
func (d *loopDetector) findCause(triggers []*Trigger, writes []write) (cause *Loop) {
	for _, t := range triggers {
		switch o := d.objects[t.uid]; {
		case o == nil:
		case o.isRevertedBy(t) && d.hasRepaired(t, writes):
			return &Loop{Trigger: *t}
		case t.Type == TriggerChanged && o.isOwnEvent(t) && haveCommonField(t.Fields, o.fields) &&
			slices.ContainsFunc(writes, t.isRewrittenBy):
			cause = &Loop{Trigger: *t, OwnWrite: true}
		}
	}
	return cause
}

// hasRepaired reports whether the key has answered another writer's change. The previous reconcile may have done so already,
// because a cache or a live read shows a change before its event arrives.
func (d *loopDetector) hasRepaired(t *Trigger, writes []write) bool {
	return slices.ContainsFunc(writes, t.isRewrittenBy) || slices.ContainsFunc(d.previousWrites, func(w write) bool {
		order, err := resourceversion.CompareResourceVersion(w.resourceVersion, t.resourceVersion)
		return t.isRewrittenBy(w) && err == nil && order > 0
	})
}

// isRelated reports whether a trigger can be part of a loop.
func (d *loopDetector) isRelated(t *Trigger, writes []write) bool {
	switch o := d.objects[t.uid]; {
	case t.Type == TriggerRetry, t.Type == TriggerRequeue, t.Type == TriggerResync:
		return true
	case o == nil:
		return false
	default:
		return o.isOwnEvent(t) || o.isStatusOfOwnSpec(t) || o.isRevertedBy(t) && d.hasRepaired(t, writes)
	}
}

// continues reports whether an event belongs to the loop that the key is in, and so does not end its backoff.
func (d *loopDetector) continues(t *Trigger) bool {
	o, loop := d.objects[t.uid], d.loop()
	switch {
	case o == nil || loop == nil:
		return false
	case o.isOwnEvent(t), o.isStatusOfOwnSpec(t):
		return true
	case loop.isDeletion():
		return o.isJustCreatedAt(t)
	}
	return !loop.OwnWrite && o.isRevertedBy(t)
}

// hasOtherWriterLeft reports whether the key's loop depends on another writer, and that has let the latest write stand.
func (d *loopDetector) hasOtherWriterLeft(pending []*Trigger, now time.Time) bool {
	reverts := func(t *Trigger) bool { return d.objects[t.uid] != nil && d.objects[t.uid].isRevertedBy(t) }
	loop := d.loop()
	return loop != nil && !loop.OwnWrite && now.Sub(d.repeatedAt) >= reactionTime && !slices.ContainsFunc(pending, reverts)
}

// learnFrom notes which fields the own events among the triggers have changed, and forgets the objects that are gone.
func (d *loopDetector) learnFrom(triggers []*Trigger) {
	learned := map[*writtenObject]bool{}
	for _, t := range triggers {
		switch o := d.objects[t.uid]; {
		case t.Type == TriggerDeleted:
			delete(d.objects, t.uid)
		case t.Type != TriggerChanged || o == nil || !o.isOwnEvent(t):
		case learned[o]:
			o.fields, o.raisesGeneration = slices.Concat(o.fields, t.Fields), o.raisesGeneration || t.raisesGeneration
		default:
			o.fields, o.raisesGeneration, learned[o] = t.Fields, t.raisesGeneration, true
		}
	}
}

func (d *loopDetector) remember(writes []write) {
	for _, w := range writes {
		if d.objects[w.uid] == nil {
			if d.objects == nil || len(d.objects) == maxTrackedPerKey {
				d.objects = map[types.UID]*writtenObject{} // only bounds memory, so it need not evict
			}
			d.objects[w.uid] = &writtenObject{}
		}
		o := d.objects[w.uid]
		o.writes = append(slices.DeleteFunc(o.writes, func(old write) bool { return w.sentAt.Sub(old.sentAt) >= reactionTime }), w)
		if w.isCreation {
			o.createdAt = w.sentAt
		}
	}
}

// isOwnEvent reports whether t is the event of one of the key's writes.
func (o *writtenObject) isOwnEvent(t *Trigger) bool {
	return t.Type != TriggerDeleted && slices.ContainsFunc(o.writes, func(w write) bool { return w.hasCaused(t) })
}

// haveCommonField takes fields that are not cached for the same.
func haveCommonField(a, b []string) bool {
	return len(a)+len(b) == 0 || slices.ContainsFunc(a, func(field string) bool { return slices.Contains(b, field) })
}

// isStatusOfOwnSpec reports whether t is how the object's controller answers a spec that the key has written.
func (o *writtenObject) isStatusOfOwnSpec(t *Trigger) bool {
	isStatus := func(field string) bool {
		return strings.HasPrefix(field, ".status.") || field == ".metadata.annotations.deployment.kubernetes.io/revision"
	}
	return o.raisesGeneration && !t.raisesGeneration && slices.ContainsFunc(t.Fields, isStatus)
}

// isRevertedBy reports whether t deletes an object that the key has just created, or changes only fields that the key writes.
func (o *writtenObject) isRevertedBy(t *Trigger) bool {
	if t.Type == TriggerDeleted {
		return o.isJustCreatedAt(t)
	}
	hasAllFields := 0 < len(t.Fields) && len(t.Fields) < maxFields
	isOthers := func(field string) bool { return !o.hasField(field) }
	return hasAllFields && !slices.ContainsFunc(t.Fields, isOthers) && !o.isOwnEvent(t)
}

func (o *writtenObject) hasField(path string) bool { return slices.Contains(o.fields, path) }

// isJustCreatedAt reports whether the key has created the object just before t.
func (o *writtenObject) isJustCreatedAt(t *Trigger) bool {
	return t.time.Sub(o.createdAt) < reactionTime
}

// hasCaused reports whether t is the event of w, provided that it is about the same object. The resourceVersion alone does not
// tell: a write that changes nothing returns that of the previous change, which may be somebody else's.
func (w write) hasCaused(t *Trigger) bool {
	if t.resourceVersion != w.resourceVersion || t.time.Before(w.sentAt) {
		return false
	}
	return w.paths == nil || len(t.Fields) == 0 || slices.ContainsFunc(t.Fields, w.hasPath)
}

func (w write) hasPath(field string) bool {
	if field == generationField {
		field = ".spec"
	}
	return slices.ContainsFunc(w.paths, func(path string) bool { return overlap(path, field) })
}

// isRewrittenBy reports whether w writes the object of t, or creates it again if t has deleted it.
func (t *Trigger) isRewrittenBy(w write) bool {
	return w.uid == t.uid || t.Type == TriggerDeleted && w.isCreation && printable(w.name) == t.Object.Name
}
