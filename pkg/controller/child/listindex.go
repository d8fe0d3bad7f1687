package child

import (
	"encoding/json"
	"slices"
	"strings"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// listIndex finds the path element, such as [name="app"], under which an item of a list is owned. Searching the elements
// for each item would take quadratic time, so a tenant could occupy a worker with one long list.
type listIndex struct {
	elements []fieldpath.PathElement
	keyNames []string // none in a set

	// An item may omit a key that has a default, such as the protocol of a port. So there is a table for each combination
	// of keys that occurs, from their values to the first element that has them.
	tables map[string]map[string]*fieldpath.PathElement
}

func newListIndex(owned *fieldpath.Set) *listIndex {
	index := &listIndex{tables: map[string]map[string]*fieldpath.PathElement{}}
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
	return index
}

// elementFor returns the element of an item, or nil if it is not owned. Items with the same key get the same pointer.
func (l *listIndex) elementFor(item any) *fieldpath.PathElement {
	fields, _ := item.(map[string]any)
	names := slices.DeleteFunc(slices.Clone(l.keyNames), func(name string) bool { return fields[name] == nil })
	combination := strings.Join(names, ",")
	table, found := l.tables[combination]
	if !found {
		table = make(map[string]*fieldpath.PathElement, len(l.elements))
		for i, element := range slices.Backward(l.elements) {
			table[l.identify(itemOf(element), names)] = &l.elements[i]
		}
		l.tables[combination] = table
	}
	return table[l.identify(item, names)]
}

// itemOf returns as much of an item as its element tells.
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

// identify returns the values of the named keys of an item, or all of an item of a set. It returns JSON, in which an
// integer equals the same number as a float.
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
