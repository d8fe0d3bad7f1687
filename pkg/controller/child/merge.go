package child

import (
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// The API server does not return the object that it has rejected, and a dry run of an apply cannot assume other managedFields.
// So this file predicts the result of an apply, for evict.go. It needs no schema, because managedFields show which lists are
// merged by item. A wrong prediction costs an eviction that does not happen, or at worst one that does not help.

// location is one value in a child, such as a struct or a list.
type location struct {
	path             fieldpath.Path
	live, configured any            // the value in the live child and in the configuration, or nil
	ours, theirs     *fieldpath.Set // the fields below the value that the Set owns, and that other field managers own
	isOurs, isTheirs bool           // whether they own the value or any part of it
}

func (l location) member(element fieldpath.PathElement, live, configured any) location {
	return location{
		path: slices.Concat(l.path, fieldpath.Path{element}),
		live: live, configured: configured,
		ours: l.ours.WithPrefix(element), theirs: l.theirs.WithPrefix(element),
		isOurs: hasPartOf(l.ours, fieldpath.Path{element}), isTheirs: hasPartOf(l.theirs, fieldpath.Path{element}),
	}
}

func (l location) field(name string) location {
	return l.member(fieldpath.PathElement{FieldName: &name}, fieldOf(l.live, name), fieldOf(l.configured, name))
}

// fields returns the fields that a struct has after an apply.
func (l location) fields() map[string]location {
	fields := map[string]location{}
	for _, side := range []any{l.live, l.configured} {
		values, _ := side.(map[string]any)
		for name := range values {
			if field := l.field(name); !field.isPruned() {
				fields[name] = field
			}
		}
	}
	return fields
}

// items returns the items that a list has after an apply, in the order that structured-merge-diff gives them. The configured
// items keep their order. Each other item stays behind the configured item that precedes it in the live list.
func (l location) items() (items []location) {
	index := newListIndex(l.ours.Union(l.theirs))
	liveItems, _ := l.live.([]any)
	live := map[*fieldpath.PathElement]any{}
	for _, item := range liveItems {
		live[index.elementFor(item)] = item
	}
	var configured []location
	position := map[*fieldpath.PathElement]int{} // in configured
	configuredItems, _ := l.configured.([]any)
	for i, item := range configuredItems {
		if element := index.elementFor(item); element != nil {
			position[element] = i
			configured = append(configured, l.member(*element, live[element], item))
		} else {
			configured = append(configured, l.member(fieldpath.PathElement{Index: &i}, nil, item))
		}
	}

	next := 0 // the first configured item that is not in items yet
	for _, item := range liveItems {
		element := index.elementFor(item)
		switch i, isConfigured := position[element]; {
		case element == nil: // the list is atomic, so the apply replaces it
		case !isConfigured:
			items = append(items, l.member(*element, item, nil))
		case i >= next && !slices.ContainsFunc(configured[next:i], func(earlier location) bool { return earlier.live != nil }):
			items, next = append(items, configured[next:i+1]...), i+1
		}
	}
	return slices.DeleteFunc(append(items, configured[next:]...), location.isPruned)
}

// isPruned reports whether an apply removes the value, because only the Set owns it and it is not configured any more.
func (l location) isPruned() bool { return l.configured == nil && l.isOurs && !l.isTheirs }

// merged returns the value after an apply.
func (l location) merged() any {
	isAtomic := l.ours.Empty() && l.theirs.Empty()
	switch {
	case l.configured != nil && (isAtomic || l.live == nil):
		return l.configured
	case l.configured == nil && l.ours.Empty():
		return l.live
	case isList(l.live):
		values := []any{}
		for _, item := range l.items() {
			values = append(values, item.merged())
		}
		return values
	}
	values := map[string]any{}
	for name, field := range l.fields() {
		values[name] = field.merged()
	}
	return values
}

func isList(value any) bool {
	_, is := value.([]any)
	return is
}

// fieldOf returns nil if value is not a struct, or lacks the field.
func fieldOf(value any, name string) any {
	fields, _ := value.(map[string]any)
	return fields[name]
}
