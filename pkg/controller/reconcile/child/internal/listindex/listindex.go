// Package listindex answers one question: which path element of managedFields, such as
// [name="app"], identifies a given list item? It needs no schema, because the path elements show
// which fields form the key of the list.
//
// An item can omit any key field that has a default, such as the protocol of a port. An item
// therefore matches the first element that agrees with all key fields that the item sets.
//
// An item that sets all key fields claims its element. An item that omits a key field never matches
// a claimed element, so {port: 80} is not taken for its neighbor {port: 80, protocol: UDP}.
//
// # Limits
//
//   - The default values are unknown. Two items that omit key fields can match the same element.
//   - Numbers are compared as floats. Two integers above 2^53 can match the same element.
package listindex

import (
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// Cache holds the indexes that one walk over an object has built. It keeps the cost linear: if
// several items match one key, the walk reaches the lists below that key once for each item. A
// Cache is not safe for concurrent use.
type Cache map[*fieldpath.Set]*index

// Matcher finds the path elements for the items of one list. It is immutable.
type Matcher struct {
	index *index
	// claimed holds the elements whose complete key is set by an item of the list.
	claimed bitmap
}

// NewMatcher returns a Matcher for the list that consists of items. The members of owned are the
// path elements to choose from. owned must not change while the Cache is in use.
func (c Cache) NewMatcher(owned *fieldpath.Set, items []any) Matcher {
	if c[owned] == nil {
		c[owned] = newIndex(owned)
	}
	return Matcher{index: c[owned], claimed: c[owned].claimedBy(items)}
}

// Find returns the path element that item matches, or nil if there is none. All Matchers of a Cache
// return the same pointer for the same element. The element must not be modified.
func (m Matcher) Find(item any) *fieldpath.PathElement {
	key := m.index.keyFieldsOf(item)
	var skipped bitmap
	if omitsKeyField := len(key) < len(m.index.keyNames); omitsKeyField {
		skipped = m.claimed
	}
	if position, found := m.index.find(key, skipped); found {
		return &m.index.elements[position]
	}
	return nil
}
