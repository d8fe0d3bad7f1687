package child

import (
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// missingFields returns, sorted, the fields of desired that are not in owned. A field manager loses a field whenever
// another writer changes or removes it, so this detects drift without a schema and without comparing values.
func (s *Set[T]) missingFields(owned *fieldpath.Set, desired *unstructured.Unstructured, current T) []fieldpath.Path {
	var live any // only needed for the one case in missingAt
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
	leaves := s.allFields(current).Leaves()
	for _, field := range candidates {
		if !hasNothingToOwn(field.value, field.path, leaves) {
			missing = append(missing, field.path)
		}
	}
	slices.SortFunc(missing, fieldpath.Path.Compare)
	return missing
}

// configuredField is a part of a configuration.
type configuredField struct {
	path  fieldpath.Path
	value any
}

// mayBeFreeForm reports whether the kinds of a group can have fields without a schema, as only custom resources can. The
// values of built-in kinds must not be compared, because the API server drops the empty ones.
func mayBeFreeForm(group string) bool {
	return strings.Contains(group, ".") && !builtInKinds().IsGroupRegistered(group)
}

// builtInKinds is built on first use and never changes. client-go's scheme.Scheme would not do, because programs add
// their custom resources to it.
var builtInKinds = sync.OnceValue(func() *runtime.Scheme {
	kinds := runtime.NewScheme()
	utilruntime.Must(scheme.AddToScheme(kinds))
	return kinds
})

// hasNothingToOwn reports whether the value at path consists only of empty lists that are merged by item, as "env: []" is.
// Those never appear in managedFields. An atomic list does, so if it was lost, it is among the leaves of another manager.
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
		return len(desired) > 0 // an empty map, such as emptyDir, has an owner
	default:
		return false
	}
}

// missingBelow is missingFields for the members of one map or list. live is its current value, or nil if unknown. The
// paths in the result are relative to that map or list.
func missingBelow(owned *fieldpath.Set, desired, live any) (missing []configuredField) {
	switch desired := desired.(type) {
	case map[string]any:
		liveFields, _ := live.(map[string]any)
		for name, field := range desired {
			missing = append(missing, missingAt(owned, fieldpath.PathElement{FieldName: &name}, field, liveFields[name])...)
		}
	case []any:
		index := newListIndex(owned)
		liveItems, _ := live.([]any)
		liveByElement := map[*fieldpath.PathElement]any{}
		for _, item := range slices.Backward(liveItems) { // of duplicates, the first one counts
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

// missingAt is missingBelow for one member, which element names.
func missingAt(owned *fieldpath.Set, element fieldpath.PathElement, desired, live any) []configuredField {
	if below, found := owned.Children.Get(element); found {
		missing := missingBelow(below, desired, live)
		for i := range missing {
			missing[i].path = append(fieldpath.Path{element}, missing[i].path...)
		}
		return missing
	}
	// In managedFields, a free-form map that has lost all its keys looks like an atomic map that is intact. Only its value
	// tells them apart.
	_, isMap := desired.(map[string]any)
	isChangedMap := isMap && live != nil && !equalButForDefaults(desired, live)
	if owned.Members.Has(element) && !isChangedMap {
		return nil
	}
	return []configuredField{{path: fieldpath.Path{element}, value: desired}}
}

// equalButForDefaults reports whether live differs from desired only as defaulting can cause: by further keys in a map,
// or by a value in the place of null. Apimachinery's DeepDerivative also accepts any string in the place of an empty one,
// and which lists it accepts depends on its version.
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
