package child

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// This file restates the ownership rule from the package comment of child. The model is derived
// from the steps of a history, and reads none of the annotations or managedFields of a child.

// ownerName identifies all owners that succeed each other under one name.
type ownerName struct {
	kind schema.GroupVersionKind
	name string
}

// modelOwner is one owner, from its creation to its deletion.
type modelOwner struct {
	ownerName
	uid       types.UID
	versions  []object // one for each generation, with the oldest first
	isDeleted bool
}

func (o *modelOwner) String() string {
	return fmt.Sprintf("%v %s (%.4s)", o.kind.GroupKind(), o.name, o.uid)
}

// reference returns the owner reference that a person must add to hand a child over to o.
func (o *modelOwner) reference() string {
	return fmt.Sprintf("{apiVersion: %v, kind: %s, name: %q, uid: %q, controller: true}", o.kind.GroupVersion(), o.kind.Kind, o.name, o.uid)
}

// caller is an owner as one reconcile sees it.
type caller struct {
	*modelOwner
	generation int64
}

func (c caller) object() object { return c.versions[c.generation-1] }
func (c caller) isStale() bool  { return c.isDeleted || c.generation < int64(len(c.versions)) }
func (c caller) String() string {
	return fmt.Sprintf("%v at generation %d of %d, deleted: %t", c.modelOwner, c.generation, len(c.versions), c.isDeleted)
}

// modelWrite is a call of Apply or Create that has written a child.
type modelWrite struct {
	caller
	manager, method string
}

// modelChild is an object that has the kind of the children.
type modelChild struct {
	controller *modelOwner  // nil if the object has no controller reference
	writes     []modelWrite // empty if only a person has written the object
	// The first earlierWrites writes were made before the controller reference last changed by hand
	// or by orphaning.
	earlierWrites int
}

// lastWrite says for whom the child counts as written. It is the zero value if there is no write.
func (c *modelChild) lastWrite() (last modelWrite) {
	if len(c.writes) > 0 {
		last = c.writes[len(c.writes)-1]
	}
	return last
}

func includesManager(writes []modelWrite, manager string) bool {
	return slices.ContainsFunc(writes, func(w modelWrite) bool { return w.manager == manager })
}

func (c *modelChild) isNewerThan(owner caller) bool {
	last := c.lastWrite()
	return last.modelOwner == owner.modelOwner && last.generation > owner.generation
}

// verdict is what the rule says about one call and one object.
type verdict string

const (
	creates           verdict = "creates"
	manages           verdict = "manages"
	takesOver         verdict = "takes over what a person has handed over"
	adopts            verdict = "adopts"
	mayAdopt          verdict = "may adopt what another writer has written since"
	refusesReleased   verdict = "refuses what was released from this owner"
	refusesOrphan     verdict = "refuses the orphan of another owner or method"
	refusesManager    verdict = "refuses the orphan of another field manager"
	refusesStranger   verdict = "refuses what no Set has written"
	refusesControlled verdict = "refuses the child of another owner"
	awaitsCollection  verdict = "waits for the garbage collector"

	ignores      verdict = "does not prune"
	prunes       verdict = "prunes"
	mayPrune     verdict = "may prune what another field manager has taken over"
	sparesOthers verdict = "does not prune the child of another field manager"
	sparesNewer  verdict = "does not prune the child of a later generation"
)

// allVerdicts lists the verdicts that the default histories must reach.
var allVerdicts = []verdict{
	creates, manages, takesOver, adopts, refusesReleased, refusesOrphan, refusesManager, refusesStranger, refusesControlled,
	awaitsCollection, ignores, prunes, sparesOthers, sparesNewer,
}

// judgeWrite returns the verdict for a call of Apply or Create. c is nil if the object does not exist.
func judgeWrite(c *modelChild, call modelWrite) verdict {
	if c == nil {
		return creates
	}
	last := c.lastWrite()
	isForEarlierOwner := last.modelOwner != nil && last.modelOwner != call.modelOwner && last.ownerName == call.ownerName
	isSameWriter := func(w modelWrite) bool {
		return w.ownerName == call.ownerName && w.manager == call.manager && w.method == call.method
	}
	switch {
	case c.controller == call.modelOwner && last.modelOwner == call.modelOwner:
		return manages
	case c.controller == call.modelOwner:
		return takesOver
	case c.controller != nil && c.controller.ownerName == call.ownerName:
		return awaitsCollection
	case c.controller != nil:
		return refusesControlled
	case last.modelOwner == nil:
		return refusesStranger
	case isForEarlierOwner && isSameWriter(last):
		return adopts
	case isForEarlierOwner && slices.ContainsFunc(c.writes, isSameWriter):
		return mayAdopt
	case last.manager != call.manager:
		return refusesManager
	case last.modelOwner == call.modelOwner:
		return refusesReleased
	}
	return refusesOrphan
}

// judgePrune returns the verdict for an object that a Set has in its cache, and that is not in keep.
func judgePrune(c *modelChild, owner caller, manager string, hasSelector bool) verdict {
	switch {
	case c.controller != owner.modelOwner:
		return ignores
	case !hasSelector && !includesManager(c.writes, manager):
		return sparesOthers
	case !hasSelector && c.lastWrite().manager != manager && !includesManager(c.writes[c.earlierWrites:], manager):
		if c.isNewerThan(owner) {
			return sparesOthers
		}
		return mayPrune
	case c.isNewerThan(owner):
		return sparesNewer
	}
	return prunes
}
