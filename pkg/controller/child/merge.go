package child

import (
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// This file predicts the result of an apply for reapply.go. The API server cannot provide that
// result. It does not return an object that it rejects, and a dry run of an apply always uses the
// stored managedFields.
//
// The prediction needs no schema, because managedFields show which lists are merged item by item.
// If the prediction is wrong, the Set fails to remove a field that makes the child invalid. At
// worst, it removes a field and the child is still invalid.

// mergeNode represents one value in a child, such as a struct, a list or a string. It holds the
// live value, the configured value and the field ownership, which together predict the value after
// a server-side apply.
type mergeNode struct {
	path fieldpath.Path
	// live is the value in the live child, and configured is the value in the configuration. Each
	// is nil if the value is absent.
	live, configured any
	// ours contains the fields inside the value that the Set owns. theirs contains the fields
	// inside the value that other field managers own.
	ours, theirs *fieldpath.Set
	// isOurs is true if the Set owns the value or any part of it. isTheirs is true if another field
	// manager does.
	isOurs, isTheirs bool
}

func (n mergeNode) member(element fieldpath.PathElement, live, configured any) mergeNode {
	return mergeNode{
		path: slices.Concat(n.path, fieldpath.Path{element}),
		live: live, configured: configured,
		ours: n.ours.WithPrefix(element), theirs: n.theirs.WithPrefix(element),
		isOurs: hasPartOf(n.ours, fieldpath.Path{element}), isTheirs: hasPartOf(n.theirs, fieldpath.Path{element}),
	}
}

func (n mergeNode) field(name string) mergeNode {
	return n.member(fieldpath.PathElement{FieldName: &name}, fieldOf(n.live, name), fieldOf(n.configured, name))
}

// fields returns the fields that the struct n will contain after the apply, keyed by name.
func (n mergeNode) fields() map[string]mergeNode {
	fields := map[string]mergeNode{}
	for _, side := range []any{n.live, n.configured} {
		values, _ := side.(map[string]any)
		for name := range values {
			if field := n.field(name); !field.isPruned() {
				fields[name] = field
			}
		}
	}
	return fields
}

// items returns the items that the list n will contain after the apply, in the same order as
// structured-merge-diff. The configured items keep their configured order. Every other item stays
// after the configured item that precedes it in the live list.
func (n mergeNode) items() (items []mergeNode) {
	index := newListIndex(n.ours.Union(n.theirs))
	liveItems, _ := n.live.([]any)
	live := map[*fieldpath.PathElement]any{}
	for _, item := range liveItems {
		live[index.elementFor(item)] = item
	}
	var configured []mergeNode
	position := map[*fieldpath.PathElement]int{} // the index of each item in configured
	configuredItems, _ := n.configured.([]any)
	for i, item := range configuredItems {
		if element := index.elementFor(item); element != nil {
			position[element] = i
			configured = append(configured, n.member(*element, live[element], item))
		} else {
			configured = append(configured, n.member(fieldpath.PathElement{Index: &i}, nil, item))
		}
	}

	next := 0 // the index of the first configured item that is not in items yet
	for _, item := range liveItems {
		element := index.elementFor(item)
		switch i, isConfigured := position[element]; {
		case element == nil: // the list is atomic, so the apply replaces it
		case !isConfigured:
			items = append(items, n.member(*element, item, nil))
		case i >= next && !slices.ContainsFunc(configured[next:i], func(earlier mergeNode) bool { return earlier.live != nil }):
			items, next = append(items, configured[next:i+1]...), i+1
		}
	}
	return slices.DeleteFunc(append(items, configured[next:]...), mergeNode.isPruned)
}

// isPruned reports whether the apply will remove this value. An apply removes a value if the
// configuration no longer sets it and the Set is its only owner.
func (n mergeNode) isPruned() bool { return n.configured == nil && n.isOurs && !n.isTheirs }

// merged returns the value that n is predicted to have after the apply.
func (n mergeNode) merged() any {
	isAtomic := n.ours.Empty() && n.theirs.Empty()
	switch {
	case n.configured != nil && (isAtomic || n.live == nil):
		return n.configured
	case n.configured == nil && n.ours.Empty():
		return n.live
	case isList(n.live):
		values := []any{}
		for _, item := range n.items() {
			values = append(values, item.merged())
		}
		return values
	}
	values := map[string]any{}
	for name, field := range n.fields() {
		values[name] = field.merged()
	}
	return values
}

func isList(value any) bool {
	_, is := value.([]any)
	return is
}

// fieldOf returns the named field of an unstructured value. It returns nil if value is not a map or
// does not contain the field.
func fieldOf(value any, name string) any {
	fields, _ := value.(map[string]any)
	return fields[name]
}
