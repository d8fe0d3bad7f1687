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
	// Trigger is the latest event that has repeated the loop. Its Type is TriggerChanged or TriggerDeleted.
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
	// maxLoopSize is how many triggers and written objects of one key a loopDetector follows.
	maxLoopSize = 1000
	// maxPendingEchoes is how many writes to one object it can match with their events.
	maxPendingEchoes = 8
)

// loopDetector finds out whether one key is in a hot loop.
//
// A request does not say which of its fields differ from the object's. So the detector waits for the write's echo, which is the
// event with the resourceVersion of the response. The fields in that event are those that the key writes. Reading responses
// costs time, and so it begins only when a key is triggered within reactionTime of its own write.
//
// The zero value knows nothing. The tracker's mutex guards it.
type loopDetector struct {
	wroteAt time.Time // the end of the latest reconcile that has written something
	objects map[types.UID]*writtenObject
	latest  []write // of that reconcile

	repetitions int
	repeatedAt  time.Time
	cause       *Loop // of the repetitions
}

// writtenObject is an object that the key has written lately.
type writtenObject struct {
	createdAt time.Time // zero unless the key has created it
	writes    []write   // the latest ones

	// What the latest echoes have changed.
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

// isAlert reports whether a trigger at this time may belong to a loop.
func (d *loopDetector) isAlert(at time.Time) bool {
	return d.loop() != nil || at.Sub(d.wroteAt) < reactionTime
}

// reconcileRecord is what a loopDetector learns from one reconcile.
type reconcileRecord struct {
	triggers       []*Trigger
	lacksTriggers  bool       // there were more
	laterTriggers  []*Trigger // that have arrived during the reconcile
	hasWritten     bool
	writtenObjects []write // empty unless the detector was alert
}

// observe is called after each reconcile.
func (d *loopDetector) observe(r reconcileRecord, now time.Time) {
	writes := slices.DeleteFunc(r.writtenObjects, func(w write) bool { return d.changedNothing(w, r) })
	cause := d.findCause(r.triggers, writes)
	isRecreating := cause.isDeletion() || d.cause.isDeletion()
	isUnrelated := func(t *Trigger) bool { return d.isUnrelated(t, writes) || t.Type == TriggerAdded && !isRecreating }

	switch loop := d.loop(); {
	case loop != nil && cause != nil: // other events do not end a loop that goes on in spite of them
		d.cause, d.repeatedAt = cause, now
	case loop != nil:
		mayGoOn := !loop.OwnWrite || len(writes) > 0 // the other writer or the watch may be slower than the backoff
		if !mayGoOn || now.Sub(d.repeatedAt) >= reactionTime {
			*d = loopDetector{}
		}
	case r.lacksTriggers || slices.ContainsFunc(r.triggers, isUnrelated): // a new child is progress, too
		d.repetitions, d.cause = 0, nil
	case cause != nil:
		d.repetitions, d.repeatedAt = d.repetitions+1, now
		if d.cause == nil || d.cause.OwnWrite || !cause.OwnWrite { // a reconcile can see the other writer's change before its event
			d.cause = cause
		}
	}

	d.learnFrom(r.triggers)
	d.remember(writes)
	if r.hasWritten {
		d.wroteAt, d.latest = now, writes
	}
}

// changedNothing reports whether the response to a write had a resourceVersion that was known before.
func (d *loopDetector) changedNothing(w write, r reconcileRecord) bool {
	if o := d.objects[w.uid]; o != nil && slices.ContainsFunc(o.writes, func(e write) bool { return e.version == w.version }) {
		return true
	}
	wasKnown := func(t *Trigger) bool { return t.uid == w.uid && t.resourceVersion == w.version && !w.hasCaused(t) }
	return slices.ContainsFunc(r.triggers, wasKnown) || slices.ContainsFunc(r.laterTriggers, wasKnown)
}

// findCause returns a trigger that repeats an earlier one and that the writes will cause again, if possible one of another writer.
func (d *loopDetector) findCause(triggers []*Trigger, writes []write) (cause *Loop) {
	for _, t := range triggers {
		switch o := d.objects[t.uid]; {
		case o == nil:
		case o.isUndoneBy(t) && d.hasRepaired(t, writes):
			return &Loop{Trigger: *t}
		case o.isEcho(t) && o.repeats(t) && slices.ContainsFunc(writes, t.isAnsweredBy):
			cause = &Loop{Trigger: *t, OwnWrite: true}
		}
	}
	return cause
}

// hasRepaired reports whether the key has answered another writer's change. The previous reconcile may have done so already,
// because a cache or a live read shows a change before its event arrives.
func (d *loopDetector) hasRepaired(t *Trigger, writes []write) bool {
	return slices.ContainsFunc(writes, t.isAnsweredBy) || slices.ContainsFunc(d.latest, func(w write) bool {
		order, err := resourceversion.CompareResourceVersion(w.version, t.resourceVersion)
		return t.isAnsweredBy(w) && err == nil && order > 0
	})
}

// isUnrelated reports whether a trigger has a cause outside of any loop.
func (d *loopDetector) isUnrelated(t *Trigger, writes []write) bool {
	if t.Type == TriggerRetry || t.Type == TriggerRequeue || t.Type == TriggerResync {
		return false
	}
	o := d.objects[t.uid]
	if o == nil {
		return true
	}
	isRelated := o.isEcho(t) || o.isUndoneBy(t) && d.hasRepaired(t, writes) || o.isNewAt(t) && t.isTerminating
	return !isRelated
}

// continues reports whether an event belongs to the loop that the key is in, and so does not end its backoff.
func (d *loopDetector) continues(t *Trigger) bool {
	o, loop := d.objects[t.uid], d.loop()
	switch {
	case o == nil || loop == nil:
		return false
	case o.isEcho(t), o.raisesGeneration && t.isStatusChange(): // the object's own controller reports on each new spec
		return true
	case loop.isDeletion():
		return o.isNewAt(t)
	}
	return !loop.OwnWrite && o.isUndoneBy(t)
}

// hasOtherWriterLeft reports whether the key's loop depends on another writer, and that has let the latest write stand.
func (d *loopDetector) hasOtherWriterLeft(pending []*Trigger, now time.Time) bool {
	undoes := func(t *Trigger) bool { return d.objects[t.uid] != nil && d.objects[t.uid].isUndoneBy(t) }
	loop := d.loop()
	return loop != nil && !loop.OwnWrite && now.Sub(d.repeatedAt) >= reactionTime && !slices.ContainsFunc(pending, undoes)
}

// learnFrom notes which fields the echoes among the triggers have changed, and forgets the objects that are gone.
func (d *loopDetector) learnFrom(triggers []*Trigger) {
	learned := map[*writtenObject]bool{}
	for _, t := range triggers {
		switch o := d.objects[t.uid]; {
		case t.Type == TriggerDeleted:
			delete(d.objects, t.uid)
		case t.Type != TriggerChanged || o == nil || !o.isEcho(t):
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
			if d.objects == nil || len(d.objects) == maxLoopSize {
				d.objects = map[types.UID]*writtenObject{}
			}
			d.objects[w.uid] = &writtenObject{}
		}
		o := d.objects[w.uid]
		o.writes = append(o.writes[max(len(o.writes)+1-maxPendingEchoes, 0):], w)
		if w.isCreation {
			o.createdAt = w.sentAt
		}
	}
}

// isEcho reports whether t is the event of one of the key's writes.
func (o *writtenObject) isEcho(t *Trigger) bool {
	return t.Type != TriggerDeleted && slices.ContainsFunc(o.writes, func(w write) bool { return w.hasCaused(t) })
}

// repeats reports whether an echo has changed a field that the previous one has changed too. Fields that are not cached are
// taken for the same.
func (o *writtenObject) repeats(echo *Trigger) bool {
	if len(echo.Fields) == 0 {
		return echo.Type == TriggerChanged && len(o.fields) == 0
	}
	return slices.ContainsFunc(echo.Fields, o.hasField)
}

// isUndoneBy reports whether t deletes an object that the key has just created, or changes only fields that the key writes.
func (o *writtenObject) isUndoneBy(t *Trigger) bool {
	if t.Type == TriggerDeleted {
		return o.isNewAt(t)
	}
	hasAllFields := 0 < len(t.Fields) && len(t.Fields) < maxFields
	isOthers := func(field string) bool { return !o.hasField(field) }
	return hasAllFields && !slices.ContainsFunc(t.Fields, isOthers) && !o.isEcho(t)
}

func (o *writtenObject) hasField(path string) bool { return slices.Contains(o.fields, path) }

// isNewAt reports whether the key has created the object just before t.
func (o *writtenObject) isNewAt(t *Trigger) bool { return t.time.Sub(o.createdAt) < reactionTime }

// hasCaused reports whether t is the echo of w, provided that it is about the same object. The resourceVersion alone does not
// tell: a write that changes nothing returns that of the previous change, which may be somebody else's.
func (w write) hasCaused(t *Trigger) bool {
	if t.resourceVersion != w.version || t.time.Before(w.sentAt) {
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

// isAnsweredBy reports whether w writes the object of t, or may replace it if t has deleted it.
func (t *Trigger) isAnsweredBy(w write) bool {
	return w.uid == t.uid || t.Type == TriggerDeleted && w.isCreation
}

// isStatusChange reports whether t changes the status, and not the spec.
func (t *Trigger) isStatusChange() bool {
	isInStatus := func(field string) bool { return strings.HasPrefix(field, ".status.") }
	return !t.raisesGeneration && slices.ContainsFunc(t.Fields, isInStatus)
}
