package child

import (
	"crypto/sha256"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// missingFields returns the sorted paths of the fields that desired sets but that this Set does not
// own. owned contains the fields of current that the Set owns.
//
// When another writer changes or removes a field, the API server takes the ownership of that field
// away from the Set. A field that is desired but not owned has therefore drifted, and no schema or
// comparison of values is needed to find it.
func (s *Set[T]) missingFields(owned *fieldpath.Set, desired *unstructured.Unstructured, current T) []fieldpath.Path {
	var live any // only needed for the check of schemaless maps in missingAt
	if mayBeFreeForm(desired.GroupVersionKind().Group) {
		live = contentOf(current)
	}
	candidates := slices.DeleteFunc(missingBelow(owned, desired.Object, live), func(f configuredField) bool {
		return untracked.Has(f.path)
	})
	if len(candidates) == 0 {
		return nil
	}
	var missing []fieldpath.Path
	leaves := s.allFields(current.GetManagedFields()).Leaves()
	for _, field := range candidates {
		if !hasNothingToOwn(field.value, field.path, leaves) {
			missing = append(missing, field.path)
		}
	}
	slices.SortFunc(missing, fieldpath.Path.Compare)
	return missing
}

// configuredField holds the path and the value of one field in an apply configuration.
type configuredField struct {
	path  fieldpath.Path
	value any
}

// hasNothingToOwn reports whether the desired value at path can never appear in managedFields. This
// is the case if the value contains only empty lists that are merged item by item, such as "env:
// []".
//
// An empty atomic list does appear in managedFields. To recognize an atomic list that another field
// manager took over, hasNothingToOwn looks up path in leaves, which contains the leaf fields of all
// managers.
func hasNothingToOwn(desired any, path fieldpath.Path, leaves *fieldpath.Set) bool {
	if leaves.Has(path) {
		return false
	}
	switch desired := desired.(type) {
	case []any:
		return len(desired) == 0
	case map[string]any:
		for name, field := range desired {
			if !hasNothingToOwn(field, slices.Concat(path, pathOf(name)), leaves) {
				return false
			}
		}
		return len(desired) > 0 // an empty map, such as emptyDir, does appear in managedFields
	default:
		return false
	}
}

// missingBelow walks the desired value, which is a map or a list, and returns its fields that the
// set "owned" does not contain. live is the current value of the map or list, or nil if it is
// unknown. All paths are relative to the map or list.
func missingBelow(owned *fieldpath.Set, desired, live any) (missing []configuredField) {
	switch desired := desired.(type) {
	case map[string]any:
		liveFields, _ := live.(map[string]any)
		for name, field := range desired {
			missing = append(missing, missingAt(owned, fieldpath.PathElement{FieldName: &name}, field, liveFields[name])...)
		}
	case []any:
		index := newListIndex(owned, desired)
		liveItems, _ := live.([]any)
		liveByElement := map[*fieldpath.PathElement]any{}
		// Iterate backward, so that the first of several items with the same key wins.
		for _, item := range slices.Backward(liveItems) {
			liveByElement[index.elementFor(item)] = item
		}
		for i, item := range desired {
			if element := index.elementFor(item); element != nil {
				missing = append(missing, missingAt(owned, *element, item, liveByElement[element])...)
			} else {
				missing = append(missing, missingAt(owned, fieldpath.PathElement{Index: &i}, item, nil)...)
			}
		}
	}
	return missing
}

// missingAt checks a single map entry or list item, which element identifies, and returns the
// fields in it that are not in owned. desired and live are the configured value and the current
// value of the entry or item. The returned paths start with element.
func missingAt(owned *fieldpath.Set, element fieldpath.PathElement, desired, live any) []configuredField {
	if below, found := owned.Children.Get(element); found {
		missing := missingBelow(below, desired, live)
		for i := range missing {
			missing[i].path = append(fieldpath.Path{element}, missing[i].path...)
		}
		return missing
	}
	// In managedFields, a schemaless map whose keys were all removed looks the same as an unchanged
	// atomic map. Compare the values to tell the two cases apart.
	_, isMap := desired.(map[string]any)
	isChangedMap := isMap && live != nil && !equalButForDefaults(desired, live)
	if owned.Members.Has(element) && !isChangedMap {
		return nil
	}
	return []configuredField{{path: fieldpath.Path{element}, value: desired}}
}

// equalButForDefaults reports whether live equals desired, ignoring the differences that defaulting
// can cause. A map in live can contain additional keys, and live can contain any value where
// desired contains null.
//
// It does not use apimachinery's DeepDerivative, because that function lets an empty string match
// any string, and its handling of lists differs between versions.
func equalButForDefaults(desired, live any) bool {
	switch desired := desired.(type) {
	case nil:
		return true
	case map[string]any:
		liveFields, isMap := live.(map[string]any)
		for name, field := range desired {
			if liveField, found := liveFields[name]; !found || !equalButForDefaults(field, liveField) {
				return false
			}
		}
		return isMap
	case []any:
		liveItems, isList := live.([]any)
		return isList && slices.EqualFunc(desired, liveItems, equalButForDefaults)
	default:
		return desired == live
	}
}

// isOurs reports whether the given managedFields entry belongs to this Set's server-side apply
// requests.
func (s *Set[T]) isOurs(entry metav1.ManagedFieldsEntry) bool {
	return entry.Manager == s.owner.fieldManager && entry.Operation == metav1.ManagedFieldsOperationApply && entry.Subresource == ""
}

// ourFields returns the fields of child that this Set has applied and still owns. The result must
// not be modified.
func (s *Set[T]) ourFields(child T) *fieldpath.Set {
	for _, entry := range child.GetManagedFields() {
		// The API server keeps a single entry for all applies of a field manager, even if they use
		// different API versions.
		if s.isOurs(entry) {
			return s.fieldsOf(entry)
		}
	}
	return fieldpath.NewSet()
}

// allFields returns the fields that any of the given managedFields entries owns. The result must
// not be modified.
func (s *Set[T]) allFields(entries []metav1.ManagedFieldsEntry) *fieldpath.Set {
	switch len(entries) {
	case 0:
		return fieldpath.NewSet()
	case 1:
		return s.fieldsOf(entries[0])
	}
	// Union copies both sets. Adding thousands of entries one by one would take quadratic time.
	half := len(entries) / 2
	return s.allFields(entries[:half]).Union(s.allFields(entries[half:]))
}

// fieldsOf returns the set of fields in the given managedFields entry. It caches recently parsed
// entries, so the result is shared and must not be modified.
func (s *Set[T]) fieldsOf(entry metav1.ManagedFieldsEntry) *fieldpath.Set {
	data := entry.FieldsV1.GetRawBytes()
	key := sha256.Sum256(data)
	if fields, found := s.fieldSets.Get(key); found {
		return fields.(*fieldpath.Set)
	}
	fields := fieldpath.NewSet()
	// Ignore the error. Fields that cannot be parsed are treated as not owned.
	_ = fields.FromJSON(entry.FieldsV1.GetRawReader())
	if len(data) <= maxRememberedBytes {
		s.fieldSets.Add(key, fields)
	}
	return fields
}
