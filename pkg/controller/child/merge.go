package child

import (
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// The API server does not return the object that it has rejected, and a dry run of an apply cannot assume other managedFields.
// So this file predicts the result of an apply, for reapply.go. It needs no schema, because managedFields show which lists are
// merged by item. A wrong prediction costs an eviction that does not happen, or at worst one that does not help.

// mergeNode is one value in a child, such as a struct or a list.
type mergeNode struct {
	path             fieldpath.Path
	live, configured any            // the value in the live child and in the configuration, or nil
	ours, theirs     *fieldpath.Set // the fields below the value that the Set owns, and that other field managers own
	isOurs, isTheirs bool           // whether they own the value or any part of it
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

// fields returns the fields that a struct has after an apply.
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

// items returns the items that a list has after an apply, in the order that structured-merge-diff gives them. The configured
// items keep their order. Each other item stays behind the configured item that precedes it in the live list.
func (n mergeNode) items() (items []mergeNode) {
	index := newListIndex(n.ours.Union(n.theirs))
	liveItems, _ := n.live.([]any)
	live := map[*fieldpath.PathElement]any{}
	for _, item := range liveItems {
		live[index.elementFor(item)] = item
	}
	var configured []mergeNode
	position := map[*fieldpath.PathElement]int{} // in configured
	configuredItems, _ := n.configured.([]any)
	for i, item := range configuredItems {
		if element := index.elementFor(item); element != nil {
			position[element] = i
			configured = append(configured, n.member(*element, live[element], item))
		} else {
			configured = append(configured, n.member(fieldpath.PathElement{Index: &i}, nil, item))
		}
	}

	next := 0 // the first configured item that is not in items yet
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

// isPruned reports whether an apply removes the value, because only the Set owns it and it is not configured any more.
func (n mergeNode) isPruned() bool { return n.configured == nil && n.isOurs && !n.isTheirs }

// merged returns the value after an apply.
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

// fieldOf returns nil if value is not a struct, or lacks the field.
func fieldOf(value any, name string) any {
	fields, _ := value.(map[string]any)
	return fields[name]
}
