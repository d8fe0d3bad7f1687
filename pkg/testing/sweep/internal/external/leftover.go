package external

import (
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// NoStep is the step of an item that no apply or patch has caused, and that is therefore meant to
// stay. Examples are what the controller creates at its start, and a final snapshot.
const NoStep = -1

// StepObject is an object that a step has written.
type StepObject struct {
	Step int
	// Name is the normalized name, and ID also has the kind, as in "Database/shop".
	Name, ID string
}

// Origins maps the identity of each item to the index of the step in which it appeared.
type Origins map[string]int

// With returns the origins of the given state. stepOf returns the step of an item that is new.
func (o Origins) With(items []compare.Item, stepOf func(compare.Item) int) Origins {
	current := Origins{}
	for identity, item := range compare.ByIdentity(items) {
		step, isKnown := o[identity]
		if !isKnown {
			step = stepOf(item)
		}
		current[identity] = step
	}
	return current
}

// Leftovers judges the items that remain after the last step of a run without faults. The runs with
// faults need no such check, because they are compared with that run. existing holds the IDs of the
// objects that still exist.
//
// An item has leaked if an object that it is named after is gone. An item named * has leaked if all
// objects that were written since it appeared are gone. others names the remaining items.
func (o Origins) Leftovers(items []compare.Item, written []StepObject,
	existing sets.Set[string]) (leaks []compare.Finding, others []string) {
	byIdentity := compare.ByIdentity(items)
	for _, identity := range slices.Sorted(maps.Keys(byIdentity)) {
		item, step := byIdentity[identity], o[identity]
		owners := sets.New[string]()
		for _, object := range written {
			if object.Name == item.Owner || (item.Owner == compare.NoOwner && object.Step >= step) {
				owners.Insert(object.ID)
			}
		}
		gone := owners.Difference(existing)
		if step == NoStep || gone.Len() == 0 || (item.Owner == compare.NoOwner && !gone.Equal(owners)) {
			others = append(others, item.Name)
			continue
		}
		field := compare.Field{Object: item.Name, Path: "(leftover)"}
		const format = "has leaked, because it outlives %s. If it is meant to stay, add %q to ignore."
		leak := compare.Finding{Kind: compare.Failed, Field: field}
		leak.Message = fmt.Sprintf(format, compare.Summarize(sets.List(gone), 3), field)
		if item.Label() != "" {
			leak.Detail = "Its ID is " + item.Label()
		}
		leaks = append(leaks, leak)
	}
	return leaks, others
}
