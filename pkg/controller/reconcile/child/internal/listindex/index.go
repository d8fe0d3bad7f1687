package listindex

import (
	"encoding/json"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// index is an inverted index of the path elements of one list. It records which elements have each
// value of each key field, and a lookup intersects the records for the fields that an item sets.
// Only newIndex writes to an index.
type index struct {
	// elements lists the path elements. The bitmaps hold positions in this slice.
	elements []fieldpath.PathElement
	// keyNames holds the fields that form the key of an item. It is empty for a list of type set.
	keyNames map[string]bool
	// byField holds the elements whose key has the given field with the given value.
	byField map[keyField]bitmap
	// all holds every element.
	all bitmap
}

// keyField is one field in the key of a list item. In a list of type set, the name is empty and the
// value is the whole item. The value is JSON, so that values of any type can be compared.
type keyField struct{ name, value string }

func newKeyField(name string, value any) keyField {
	// Package fieldpath parses every number in a key as a float64, which rounds integers above
	// 2^53. Round the item's value in the same way, or the item would not match its own key.
	if integer, isInteger := value.(int64); isInteger {
		value = float64(integer)
	}
	data, _ := json.Marshal(value) // cannot fail: it was decoded from JSON
	return keyField{name: name, value: string(data)}
}

// newIndex indexes the members of owned that identify a list item by its key or its value.
func newIndex(owned *fieldpath.Set) *index {
	x := &index{
		elements: make([]fieldpath.PathElement, 0, owned.Members.Size()),
		keyNames: map[string]bool{},
		byField:  make(map[keyField]bitmap, owned.Members.Size()),
	}
	for element := range owned.Members.All() {
		position := len(x.elements)
		addField := func(field keyField) { x.byField[field] = x.byField[field].append(position) }
		switch {
		case element.Key != nil:
			for _, field := range *element.Key {
				x.keyNames[field.Name] = true
				addField(newKeyField(field.Name, field.Value.Unstructured()))
			}
		case element.Value != nil:
			addField(newKeyField("", (*element.Value).Unstructured()))
		default:
			continue
		}
		x.all = x.all.append(position)
		x.elements = append(x.elements, element)
	}
	return x
}

// claimedBy returns the elements whose complete key is set by one of the items. It returns nothing
// if the key has a single field, so that the most common lists need only one lookup for each item.
func (x *index) claimedBy(items []any) (claimed bitmap) {
	if len(x.keyNames) < 2 {
		return nil
	}
	var positions []int
	for _, item := range items {
		if key := x.keyFieldsOf(item); len(key) == len(x.keyNames) {
			if position, found := x.find(key, nil); found {
				positions = append(positions, position)
			}
		}
	}
	slices.Sort(positions)
	for _, position := range positions {
		claimed = claimed.append(position)
	}
	return claimed
}

// find returns the position of the first element that has all the given key fields, and that is not
// in skipped.
func (x *index) find(key []keyField, skipped bitmap) (position int, found bool) {
	required := make([]bitmap, 0, 8) // avoids an allocation for keys of a usual length
	required = append(required, x.all)
	for _, field := range key {
		required = append(required, x.byField[field])
	}
	return firstInAll(required, skipped)
}

// keyFieldsOf returns the key fields that item sets, in no particular order.
func (x *index) keyFieldsOf(item any) (key []keyField) {
	fields, isMap := item.(map[string]any)
	if !isMap || len(x.keyNames) == 0 {
		return []keyField{newKeyField("", item)}
	}
	// Do not iterate over keyNames, because forged keys can have any number of different names.
	for name, value := range fields {
		if x.keyNames[name] && value != nil {
			key = append(key, newKeyField(name, value))
		}
	}
	return key
}
