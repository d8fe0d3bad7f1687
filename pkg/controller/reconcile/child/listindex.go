package child

import (
	"encoding/json"
	"slices"
	"strings"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// listIndex maps the items of a list to the path elements that identify them in managedFields, such
// as [name="app"]. Without an index, looking up all items would take quadratic time, and a tenant
// could keep a worker busy with one long list.
type listIndex struct {
	elements []fieldpath.PathElement
	// keyNames lists the fields that form the key of an item. It is empty for a list of type set.
	keyNames []string
	// claimed holds the elements whose complete key is configured. An item that omits a key field
	// never matches them, so that {port: 80} is not taken for {port: 80, protocol: UDP}.
	claimed map[*fieldpath.PathElement]bool

	// tables contains one lookup table for each combination of key fields that occurs in the items.
	// Several tables are needed because an item can omit a key field that has a default, such as
	// the protocol of a port. Each table maps the values of the key fields to the first element
	// with those values.
	tables map[string]map[string]*fieldpath.PathElement
}

func newListIndex(owned *fieldpath.Set, configured []any) *listIndex {
	index := &listIndex{claimed: map[*fieldpath.PathElement]bool{}, tables: map[string]map[string]*fieldpath.PathElement{}}
	for element := range owned.Members.All() {
		if element.Key == nil && element.Value == nil {
			continue
		}
		index.elements = append(index.elements, element)
		if element.Key != nil {
			for _, key := range *element.Key {
				if !slices.Contains(index.keyNames, key.Name) {
					index.keyNames = append(index.keyNames, key.Name)
				}
			}
		}
	}
	for _, item := range configured {
		isOmitted := func(name string) bool { return asStruct(item)[name] == nil }
		if len(index.keyNames) > 1 && !slices.ContainsFunc(index.keyNames, isOmitted) {
			index.claimed[index.elementFor(item)] = true
		}
	}
	return index
}

// elementFor returns the path element that identifies the given list item in managedFields, or nil
// if the index contains no such element. It returns the same pointer for items with the same key.
func (l *listIndex) elementFor(item any) *fieldpath.PathElement {
	fields, _ := item.(map[string]any)
	names := slices.DeleteFunc(slices.Clone(l.keyNames), func(name string) bool { return fields[name] == nil })
	combination := strings.Join(names, ",")
	table, found := l.tables[combination]
	if !found {
		table = make(map[string]*fieldpath.PathElement, len(l.elements))
		for i, element := range slices.Backward(l.elements) {
			if !l.claimed[&l.elements[i]] {
				table[l.identify(itemOf(element), names)] = &l.elements[i]
			}
		}
		l.tables[combination] = table
	}
	return table[l.identify(item, names)]
}

// itemOf builds a partial list item from a path element. For example, it returns {"name": "app"}
// for the element [name="app"]. For an element of a list of type set, it returns the element's
// value.
func itemOf(element fieldpath.PathElement) any {
	if element.Key == nil {
		return (*element.Value).Unstructured()
	}
	fields := map[string]any{}
	for _, key := range *element.Key {
		fields[key.Name] = key.Value.Unstructured()
	}
	return fields
}

// identify returns the lookup key for a list item. The key is the JSON encoding of the item's
// fields with the given names, or of the whole item if the list has no key fields. JSON is used so
// that the integer 80 and the float 80.0 produce the same key.
func (l *listIndex) identify(item any, names []string) string {
	if fields, isMap := item.(map[string]any); isMap && len(l.keyNames) > 0 {
		values := make([]any, len(names))
		for i, name := range names {
			values[i] = fields[name]
		}
		item = values
	}
	data, _ := json.Marshal(item) // cannot fail: it was decoded from JSON
	return string(data)
}
