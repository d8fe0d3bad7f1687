package child

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// This file decides which fields of a live child may be replacements, as reapply.go calls them. The only evidence is the rejection:
// each of its causes names a field, and a replacement is always in the innermost list or struct around that field.

// findReplacements returns the paths of the fields and list items that may explain the causes of a rejection. root is the
// whole child.
func findReplacements(root mergeNode, causes []metav1.StatusCause) (paths []fieldpath.Path) {
	for _, cause := range causes {
		// This splits "spec.ports[1].name" into spec, ports, 1 and name.
		names := strings.FieldsFunc(cause.Field, func(r rune) bool { return r == '.' || r == '[' || r == ']' })
		paths = append(paths, root.replacementsBelow(names, cause.Type)...)
	}
	return paths
}

// replacementsBelow returns the replacements that explain one cause. names is the path of the rejected field, relative to n.
func (n mergeNode) replacementsBelow(names []string, cause metav1.CauseType) []fieldpath.Path {
	switch {
	case n.live == nil || n.configured == nil: // only one side has anything here, so nothing conflicts
		return nil
	case isList(n.live):
		return n.replacementsInList(names, cause)
	case len(names) == 0: // a rule of a custom resource names the struct that it is attached to
		return n.replacingFields()
	}

	named := n.field(names[0])
	switch {
	case len(names) > 1, named.live != nil && named.configured != nil:
		return named.replacementsBelow(names[1:], cause)
	case named.live == nil: // the field is rejected because of a sibling, or the API server misspells it, as in "downwarAPI"
		return n.replacingFields()
	case n.allowsFieldRemoval() && (n.lacksConfiguredField() || !n.isInList()):
		// Outside of lists, a changed value can also exclude a field, as the strategy Recreate excludes rollingUpdate.
		return []fieldpath.Path{named.path}
	}
	return nil
}

// replacementsInList is replacementsBelow for a list. names is empty, or begins with an index into the merged list.
func (n mergeNode) replacementsInList(names []string, cause metav1.CauseType) []fieldpath.Path {
	switch {
	case len(names) == 0:
		return n.replacingItems(func(_, _ any) bool { return true })
	case len(names) == 2 && cause == metav1.CauseTypeFieldValueDuplicate:
		return n.replacingItems(func(theirs, ours any) bool {
			value := fieldOf(theirs, names[1])
			return value != nil && reflect.DeepEqual(value, fieldOf(ours, names[1]))
		})
	case len(names) == 2 && cause == metav1.CauseTypeFieldValueRequired: // ports need names as soon as there are two
		return n.replacingItems(func(theirs, ours any) bool { return fieldOf(theirs, names[1]) == nil || fieldOf(ours, names[1]) == nil })
	}
	items := n.items()
	if index, err := strconv.Atoi(names[0]); err == nil && index >= 0 && index < len(items) {
		return items[index].replacementsBelow(names[1:], cause)
	}
	return nil
}

// replacingItems returns the items of a list that are not configured, and that conflict with a configured item that is absent.
func (n mergeNode) replacingItems(conflicts func(theirs, ours any) bool) (paths []fieldpath.Path) {
	items := n.items()
	absent := slices.DeleteFunc(slices.Clone(items), func(item mergeNode) bool { return item.live != nil })
	for _, item := range items {
		isReplacedByItem := func(ours mergeNode) bool { return conflicts(item.live, ours.configured) }
		if item.configured == nil && slices.ContainsFunc(absent, isReplacedByItem) {
			paths = append(paths, item.path)
		}
	}
	return paths
}

// replacingFields returns the fields that other writers have set in a struct and that are not configured, if a configured field
// is absent. It leaves out lists, such as injected volumes, whose items go only if the API server names the list.
func (n mergeNode) replacingFields() (paths []fieldpath.Path) {
	if !n.allowsFieldRemoval() || !n.lacksConfiguredField() {
		return nil
	}
	for _, field := range n.fields() {
		if field.configured == nil && field.isTheirs && !isList(field.live) {
			paths = append(paths, field.path)
		}
	}
	return paths
}

// allowsFieldRemoval is false for the child itself, for top-level structs such as spec, and for all metadata. Their fields are
// unrelated to each other, so the absence of one says nothing about the others.
func (n mergeNode) allowsFieldRemoval() bool {
	return len(n.path) > 1 && *n.path[0].FieldName != "metadata"
}

func (n mergeNode) lacksConfiguredField() bool {
	for _, field := range n.fields() {
		if field.live == nil && field.configured != nil {
			return true
		}
	}
	return false
}

func (n mergeNode) isInList() bool {
	return slices.ContainsFunc(n.path, func(element fieldpath.PathElement) bool { return element.FieldName == nil })
}
