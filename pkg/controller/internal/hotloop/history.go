package hotloop

import (
	"maps"
	"slices"
	"time"
)

// Event describes an event of an object. The zero value stands for any other reason to enqueue the
// key, such as a resync, and is always new work.
type Event struct {
	Time                                  time.Time
	UID, Namespace, Name, ResourceVersion string
	IsAdded, IsDeleted, RaisesGeneration  bool

	// Fields lists the paths of the changed fields. Trigger is the caller's description of the
	// event, which is handed back in a Cause. Both may be nil unless Detector.NeedsFields is true.
	Fields  []string
	Trigger any
}

// Write describes a successful create, update or patch.
type Write struct {
	SentAt time.Time
	// UID and ResourceVersion are taken from the response.
	UID, ResourceVersion string
	// PatchHash is a hash of the request body if the write is a patch, and otherwise 0.
	PatchHash uint64
}

// eventKind classifies an event as the package comment describes. If several events trigger one
// reconcile, the highest kind decides whether the reconcile can be a repetition.
type eventKind int

const (
	noEvent eventKind = iota
	specResponse
	ownWrite
	revert
	newWork
)

type objectVersion struct{ uid, resourceVersion string }

// writtenVersions is the set of versions that one reconcile has written.
type writtenVersions map[objectVersion]bool

type objectName struct{ namespace, name string }

// history remembers the recent writes of a key, in order to recognize their echoes.
type history struct {
	objects   map[string]*writtenObject // The objects that the key has written recently, by UID.
	deletions map[objectName]Event      // The recent deletions of such objects.

	wroteAt       time.Time // The end of the latest reconcile that has written anything.
	previousStart time.Time // The start of the latest reconcile that prune has seen.
}

// writtenObject holds the recent writes to one object.
type writtenObject struct {
	// writes holds the latest write, and the writes that were sent within EchoWindow before it.
	writes []rememberedWrite
	// lastChange describes the latest write whose event has arrived. It is nil until then.
	lastChange *change
}

type rememberedWrite struct {
	Write
	isResent bool // The write is a patch that is identical to the previous write.
}

// change describes what one of the key's writes has changed.
type change struct {
	sentAt     time.Time
	isNewSpec  bool     // The write has created the object or raised its generation.
	fields     []string // The changed fields that have not been reverted yet.
	revertedBy *Event
}

// addWrites remembers the writes of a reconcile, and returns the new versions among the responses.
// A write that returns the same resourceVersion as the previous write has changed nothing.
func (h *history) addWrites(r Reconcile) writtenVersions {
	changes := writtenVersions{}
	if r.HasWritten {
		h.wroteAt = r.End
	}
	if h.objects == nil {
		h.objects, h.deletions = map[string]*writtenObject{}, map[objectName]Event{}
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

// prune forgets the objects and the deletions that can no longer have an echo. It keeps those from
// the previous reconcile however old they are, so that a loop is recognized again after a delay.
func (h *history) prune(r Reconcile) {
	isOld := func(t time.Time) bool { return t.Before(h.previousStart) && r.End.Sub(t) >= EchoWindow }
	maps.DeleteFunc(h.objects, func(_ string, o *writtenObject) bool { return isOld(o.lastWrite().SentAt) })
	maps.DeleteFunc(h.deletions, func(_ objectName, e Event) bool { return isOld(e.Time) })
	h.previousStart = r.Start
}

// classify returns the kind of an event, and remembers what later events depend on. If the event is
// an own write that follows a revert, classify also returns that revert.
func (h *history) classify(e Event) (_ eventKind, precedingRevert *Event) {
	o := h.objects[e.UID]
	if o == nil {
		return newWork, nil
	}
	if e.IsDeleted {
		return h.classifyDeletion(o, e), nil
	}
	for _, w := range o.writes {
		// A write that changes nothing returns an older resourceVersion, whose event may have
		// arrived before the write was sent.
		if w.ResourceVersion == e.ResourceVersion && !e.Time.Before(w.SentAt) {
			return h.classifyEventOfWrite(o, w, e)
		}
	}
	return o.classifyOtherChange(e), nil
}

// classifyEventOfWrite classifies an event that has the resourceVersion of the response to w.
func (h *history) classifyEventOfWrite(o *writtenObject, w rememberedWrite, e Event) (_ eventKind, precedingRevert *Event) {
	if deletion, found := h.deletions[objectName{e.Namespace, e.Name}]; found && e.IsAdded {
		precedingRevert = &deletion
	} else if o.lastChange != nil {
		precedingRevert = o.lastChange.revertedBy
	}
	if e.Time.Sub(w.SentAt) >= EchoWindow || w.isResent && precedingRevert == nil {
		return newWork, nil
	}

	isFirstWrite := o.lastChange == nil && precedingRevert == nil
	o.lastChange = &change{sentAt: w.SentAt, isNewSpec: e.IsAdded || e.RaisesGeneration, fields: e.Fields}
	if isFirstWrite {
		return newWork, nil
	}
	return ownWrite, precedingRevert
}

// classifyDeletion classifies the deletion of an object that the key has written.
func (h *history) classifyDeletion(o *writtenObject, e Event) eventKind {
	// The key may have deleted the object itself, a whole delay after it has created the object.
	// So the time counts from the key's latest write to any object.
	if o.lastChange == nil || e.Time.Sub(h.wroteAt) >= EchoWindow {
		return newWork
	}
	h.deletions[objectName{e.Namespace, e.Name}] = e
	return revert
}

// classifyOtherChange classifies another writer's change to an object that the key has written.
func (o *writtenObject) classifyOtherChange(e Event) eventKind {
	own := o.lastChange
	isChanged := func(field string) bool { return slices.Contains(e.Fields, field) }
	switch {
	case own == nil, e.Time.Sub(own.sentAt) >= EchoWindow:
		return newWork
	case slices.ContainsFunc(own.fields, isChanged):
		// The fields are cloned because the caller's Trigger shares them.
		own.fields, own.revertedBy = slices.DeleteFunc(slices.Clone(own.fields), isChanged), new(e)
		return revert
	case own.isNewSpec && !e.RaisesGeneration:
		return specResponse
	}
	return newWork
}
