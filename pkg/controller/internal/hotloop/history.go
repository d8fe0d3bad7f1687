package hotloop

import (
	"maps"
	"slices"
	"time"
)

// Event describes an informer event for an object. The zero value represents any other reason to
// enqueue the key, such as a resync, and never counts as part of a hot loop.
type Event struct {
	Time                                  time.Time
	UID, Namespace, Name, ResourceVersion string
	IsAdded, IsDeleted, RaisesGeneration  bool

	// Kind is the kind of the object, Fields lists the paths of the changed fields, and Manager is
	// the field manager that changed them. All three can be empty if Detector.NeedsFields returns
	// false for the object.
	Kind, Manager string
	Fields        []string
	// MayWait is true if the caller enqueues the key later by itself. Such an event never enqueues
	// the key through the Detector, and never starts an iteration.
	MayWait bool
}

// Write describes a successful create, update or patch.
type Write struct {
	SentAt time.Time
	// UID and ResourceVersion are taken from the response.
	UID, ResourceVersion string
	// PatchHash is a hash of the request body if the write is a patch, and otherwise 0.
	PatchHash uint64
}

// eventKind describes how an event relates to the recent writes of a key. If several events trigger
// the same reconcile, the highest kind determines whether the reconcile can be part of a hot loop.
// The package comment defines each kind exactly.
type eventKind int

const (
	noEvent eventKind = iota
	// specResponse means that another controller reacted to a spec that the key wrote.
	specResponse
	// ownWrite means that the event reports the key's own write.
	ownWrite
	// revert means that a write of the key was undone by a change or a deletion.
	revert
	// newWork means that the event is not a result of the key's recent writes.
	newWork
)

type objectVersion struct{ uid, resourceVersion string }

// writtenVersions is the set of object versions that one reconcile wrote.
type writtenVersions map[objectVersion]bool

type objectName struct{ namespace, name string }

// history records the recent writes of a key's reconciles, so that the events that result from
// those writes can be recognized.
type history struct {
	objects   map[string]*writtenObject // the objects that the key wrote recently, by UID
	deletions map[objectName]Event      // the recent deletions of those objects

	wroteAt       time.Time // when the latest reconcile with a successful write ended
	previousStart time.Time // the start time of the reconcile that was last passed to prune
}

// writtenObject holds the recent writes to one object.
type writtenObject struct {
	// writes holds the latest write, and all writes that were sent up to EchoWindow before it.
	writes []rememberedWrite
	// lastChange describes the latest write for which an event has arrived. It is nil until the
	// first such event arrives.
	lastChange *change
}

type rememberedWrite struct {
	Write
	isResent bool // true if the write is a patch that is identical to the previous write
}

// change records which fields of an object were changed by a write, and whether another client
// reverted them.
type change struct {
	sentAt     time.Time
	isNewSpec  bool     // true if the write created the object or raised its generation
	fields     []string // the changed fields that have not been reverted yet
	revertedBy *Event
}

// addWrites records the writes of a reconcile, and returns the new object versions that they
// produced. It skips a write that returned the same resourceVersion as the previous write, because
// such a write changed nothing.
func (h *history) addWrites(r Reconcile) writtenVersions {
	changes := writtenVersions{}
	if r.HasWritten {
		h.wroteAt = r.End
	}
	if h.objects == nil {
		h.objects = map[string]*writtenObject{}
		h.deletions = map[objectName]Event{}
	}
	for _, w := range r.Writes {
		o := h.objects[w.UID]
		if o == nil {
			o = &writtenObject{}
			h.objects[w.UID] = o
		}
		previous := o.lastWrite()
		if w.ResourceVersion == previous.ResourceVersion {
			continue
		}
		isOld := func(old rememberedWrite) bool { return w.SentAt.Sub(old.SentAt) >= EchoWindow }
		isResent := w.PatchHash != 0 && w.PatchHash == previous.PatchHash
		o.writes = append(slices.DeleteFunc(o.writes, isOld), rememberedWrite{w, isResent})
		changes[objectVersion{w.UID, w.ResourceVersion}] = true
	}
	return changes
}

// lastWrite returns the latest write to the object, or the zero value if there is none.
func (o *writtenObject) lastWrite() Write {
	if len(o.writes) == 0 {
		return Write{}
	}
	return o.writes[len(o.writes)-1].Write
}

// prune removes the records of writes and deletions that are older than EchoWindow at the end of
// the reconcile r. It always keeps the records from r and from the previous reconcile, so that a
// hot loop is recognized again after a delay.
func (h *history) prune(r Reconcile) {
	isOld := func(t time.Time) bool { return t.Before(h.previousStart) && r.End.Sub(t) >= EchoWindow }
	maps.DeleteFunc(h.objects, func(_ string, o *writtenObject) bool { return isOld(o.lastWrite().SentAt) })
	maps.DeleteFunc(h.deletions, func(_ objectName, e Event) bool { return isOld(e.Time) })
	h.previousStart = r.Start
}

// classify returns how an event relates to the key's recent writes, and updates the history with
// the event. If the event reports a write that the key made after its previous write was reverted,
// classify also returns the event for that revert.
func (h *history) classify(e Event) (_ eventKind, precedingRevert *Event) {
	o := h.objects[e.UID]
	if o == nil {
		return newWork, nil
	}
	if e.IsDeleted {
		return h.classifyDeletion(o, e), nil
	}
	for _, w := range o.writes {
		// Compare the times too. A write that changes nothing returns the existing resourceVersion,
		// and the event for that version might have arrived before the write was sent.
		if w.ResourceVersion == e.ResourceVersion && !e.Time.Before(w.SentAt) {
			return h.classifyEventOfWrite(o, w, e)
		}
	}
	return o.classifyOtherChange(e), nil
}

// classifyEventOfWrite classifies an event that has the same resourceVersion as the response to the
// write w. It usually returns ownWrite. It returns newWork if the event is late, or if w is the
// first known write to the object or a repeated patch. The last two exceptions do not apply if w
// follows a revert, which is then returned as precedingRevert.
func (h *history) classifyEventOfWrite(o *writtenObject, w rememberedWrite, e Event) (_ eventKind, precedingRevert *Event) {
	if deletion, found := h.deletions[objectName{e.Namespace, e.Name}]; found && e.IsAdded {
		precedingRevert = &deletion
	} else if o.lastChange != nil {
		precedingRevert = o.lastChange.revertedBy
	}
	// The first change is recorded even for a repeated patch. The earlier patches might have
	// changed nothing, and no revert can be recognized without a recorded change.
	isFirstWrite := o.lastChange == nil && precedingRevert == nil
	isMereRepetition := w.isResent && precedingRevert == nil && !isFirstWrite
	if e.Time.Sub(w.SentAt) >= EchoWindow || isMereRepetition {
		return newWork, nil
	}

	o.lastChange = &change{sentAt: w.SentAt, isNewSpec: e.IsAdded || e.RaisesGeneration, fields: e.Fields}
	if isFirstWrite {
		return newWork, nil
	}
	return ownWrite, precedingRevert
}

// classifyDeletion classifies the deletion of an object that the key wrote. The deletion counts as
// a revert if it happens soon after one of the key's writes.
func (h *history) classifyDeletion(o *writtenObject, e Event) eventKind {
	// Measure the time from the key's latest write to any object. The key might have created the
	// object, waited for a hot loop delay, and then deleted the object itself.
	if o.lastChange == nil || e.Time.Sub(h.wroteAt) >= EchoWindow {
		return newWork
	}
	h.deletions[objectName{e.Namespace, e.Name}] = e
	return revert
}

// classifyOtherChange classifies a change that another client made to an object that the key wrote.
// For example, it returns revert if the client changed a field that the key had just changed.
func (o *writtenObject) classifyOtherChange(e Event) eventKind {
	own := o.lastChange
	isChanged := func(field string) bool { return slices.Contains(e.Fields, field) }
	switch {
	case own == nil, e.Time.Sub(own.sentAt) >= EchoWindow:
		return newWork
	case slices.ContainsFunc(own.fields, isChanged):
		// Clone the slice before modifying it, because the caller also uses it.
		own.fields = slices.DeleteFunc(slices.Clone(own.fields), isChanged)
		own.revertedBy = new(e)
		return revert
	case own.isNewSpec && !e.RaisesGeneration:
		return specResponse
	}
	return newWork
}
