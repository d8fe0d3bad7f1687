package child

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// This file finds the fields of a live child that might be replacements. A replacement is a field
// that another writer set in place of a configured field (see reapply.go). The only evidence is the
// Invalid error from the API server. Each cause in that error names a field, and a replacement is
// always in the innermost list or struct that contains the named field.

// findReplacements returns the paths of the fields and list items that might have made an apply
// invalid, because another writer set them in place of configured fields. causes comes from the API
// server's Invalid error, and root represents the whole child.
func findReplacements(root mergeNode, causes []metav1.StatusCause) (paths []fieldpath.Path) {
	for _, cause := range causes {
		// This splits "spec.ports[1].name" into spec, ports, 1 and name.
		names := strings.FieldsFunc(cause.Field, func(r rune) bool { return r == '.' || r == '[' || r == ']' })
		paths = append(paths, root.replacementsBelow(names, cause.Type)...)
	}
	return paths
}

// replacementsBelow returns the paths of the fields inside n that might cause one validation error,
// because another writer set them in place of configured fields. names is the path of the rejected
// field relative to n, and cause is the type of the error.
func (n mergeNode) replacementsBelow(names []string, cause metav1.CauseType) []fieldpath.Path {
	switch {
	case n.live == nil || n.configured == nil:
		// The value is missing from the live child or the configuration, so the two cannot clash
		// here.
		return nil
	case isList(n.live):
		return n.replacementsInList(names, cause)
	case len(names) == 0:
		// A validation rule of a custom resource reports the struct that the rule is attached to.
		return n.replacingFields()
	}

	named := n.field(names[0])
	switch {
	case len(names) > 1, named.live != nil && named.configured != nil:
		return named.replacementsBelow(names[1:], cause)
	case named.live == nil:
		// The named field is not in the live child. Either it was rejected because of a sibling
		// field, or the API server misspelled its name, as in "downwarAPI".
		return n.replacingFields()
	case n.allowsFieldRemoval() && (n.lacksConfiguredField() || !n.isInList()):
		// Outside of lists, a changed value can also make another field invalid. For example, the
		// strategy type Recreate forbids rollingUpdate.
		return []fieldpath.Path{named.path}
	}
	return nil
}

// replacementsInList returns the paths inside the list n that might cause one validation error,
// because another writer set them in place of configured items or fields. names is the path of the
// rejected field relative to n. It is empty if the list itself was rejected, and otherwise starts
// with an index into the merged list.
func (n mergeNode) replacementsInList(names []string, cause metav1.CauseType) []fieldpath.Path {
	switch {
	case len(names) == 0:
		return n.replacingItems(func(_, _ any) bool { return true })
	case len(names) == 2 && cause == metav1.CauseTypeFieldValueDuplicate:
		return n.replacingItems(func(theirs, ours any) bool {
			value := fieldOf(theirs, names[1])
			return value != nil && reflect.DeepEqual(value, fieldOf(ours, names[1]))
		})
	case len(names) == 2 && cause == metav1.CauseTypeFieldValueRequired:
		// For example, the ports of a Service need names as soon as there are two ports.
		return n.replacingItems(func(theirs, ours any) bool { return fieldOf(theirs, names[1]) == nil || fieldOf(ours, names[1]) == nil })
	}
	items := n.items()
	if index, err := strconv.Atoi(names[0]); err == nil && index >= 0 && index < len(items) {
		return items[index].replacementsBelow(names[1:], cause)
	}
	return nil
}

// replacingItems returns the paths of the items in the live list n that might have replaced a
// configured item. It considers only live items that are not in the configuration. Such an item is
// returned if the conflicts function reports true for it and a configured item that is missing from
// the live list.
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

// replacingFields returns the paths of the fields in the struct n that might have replaced a
// configured field. These are the fields that other writers own and that the configuration does not
// set. It returns nil unless a configured field is missing from the live struct.
//
// Fields that are lists, such as injected volumes, are never returned. Their items are removed only
// if the API server's error names the list.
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

// allowsFieldRemoval reports whether Apply is allowed to remove fields that other writers set in
// this struct. Apply does that when such a field cannot be combined with a desired field, for
// example two different handlers in one probe. Removal is not allowed at the root of the child,
// directly in a top-level struct such as spec, or anywhere in metadata. The fields in those places
// are independent of each other.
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
