package child

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"
)

// A tenant can choose the desired object, and can forge the managedFields of the live object,
// because the API server does not compare them with the schema. The cost of Apply must therefore
// depend on the sum of the two sizes and not on their product, and what a Set remembers must be
// bounded. TestCostOfApplyIsLinearForHostileInput asserts both rules for the memory.
//
// The limits in this file cover what an index cannot. A limit can cause an error or an additional
// request, but it never changes the content of a write.

// These constants limit what Apply reads. Beyond them, Apply returns Invalid and writes nothing.
const (
	// maxManagedFieldsBytes limits the managedFields of a child, because parsing them takes many
	// times their size in memory.
	maxManagedFieldsBytes = 512 << 10

	// maxKeyFields limits the number of fields in the key of a list item, and each of these fields
	// must be a scalar. Every lookup of a path compares keys, which is very slow for other keys.
	// The length of a scalar is not limited, because comparing even the longest takes microseconds.
	maxKeyFields = 16
)

// These constants limit what a Set remembers. Beyond them, the Set parses an entry again, or
// reverts a contested field without a backoff.
const (
	// rememberedFieldSets and maxRememberedBytes limit the number and the size of the managedFields
	// entries that stay parsed. Most children of a kind have the same entries, so a few are enough.
	rememberedFieldSets = 32
	maxRememberedBytes  = 8 << 10

	// maxHistoryBytes limits the revert histories of all children together. It is enough for 12,000
	// children with one contested field each. A limit for each child would not be a bound, because
	// a history outlives its child, and a tenant can keep deleting children.
	maxHistoryBytes = 16 << 20

	// maxPathBytes limits the text of a path in a revert history, because thousands of paths can
	// share one long key. Events and conditions are truncated to the same length.
	maxPathBytes = 1 << 10
)

// checkManagedFieldsSize returns Invalid if the managedFields of current are too large to parse.
func checkManagedFieldsSize(desired *unstructured.Unstructured, current metav1.Object) error {
	size := 0
	for _, entry := range current.GetManagedFields() {
		size += entry.Size()
	}
	if size <= maxManagedFieldsBytes {
		return nil
	}
	return managedFieldsError(desired,
		fmt.Sprintf("they have %d bytes, and the limit is %d: remove fields from the object", size, maxManagedFieldsBytes))
}

// unsupportedKeyError returns Invalid for a child in which manager owns an unsupported list key.
func unsupportedKeyError(desired *unstructured.Unstructured, manager string) error {
	return managedFieldsError(desired, fmt.Sprintf(
		"the entry of field manager %q has a list key that holds a map, a list or more than %d fields, which is not supported. "+
			"Unless the schema defines such keys, find the index N of the entry with kubectl get --show-managed-fields -o yaml, "+
			`and remove the entry with kubectl patch --type=json -p '[{"op":"remove","path":"/metadata/managedFields/N"}]'`,
		manager, maxKeyFields))
}

// hasUnsupportedKey reports whether isUnsupportedKey is true for any path element in the JSON of a
// managedFields entry. It does not parse the entry into a set, because that already compares keys.
func hasUnsupportedKey(data []byte) bool {
	decoder := newFieldsDecoder(data)
	for {
		token, err := decoder.ReadToken()
		if err != nil {
			return !errors.Is(err, io.EOF) // the remainder of malformed JSON could hold any key
		}
		if token.Kind() != '"' {
			continue
		}
		// Every key with fields, and every nested value, has a bracket.
		if name := token.String(); strings.ContainsAny(name, "{[") {
			if element, err := fieldpath.DeserializePathElement(name); err == nil && isUnsupportedKey(element) {
				return true
			}
		}
	}
}

// isUnsupportedKey reports whether element identifies a list item by a map, by a list or by more
// than maxKeyFields fields.
func isUnsupportedKey(element fieldpath.PathElement) bool {
	isNested := func(v value.Value) bool { return v.IsMap() || v.IsList() }
	switch {
	case element.Key != nil:
		key := *element.Key
		return len(key) > maxKeyFields || slices.ContainsFunc(key, func(f value.Field) bool { return isNested(f.Value) })
	case element.Value != nil:
		return isNested(*element.Value)
	default:
		return false
	}
}

// managedFieldsError returns Invalid for the child with the kind and the name of desired.
func managedFieldsError(desired *unstructured.Unstructured, detail string) error {
	return apierrors.NewInvalid(desired.GroupVersionKind().GroupKind(), desired.GetName(),
		field.ErrorList{field.Forbidden(field.NewPath("metadata", "managedFields"), detail)})
}
