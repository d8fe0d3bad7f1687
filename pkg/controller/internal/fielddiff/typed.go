package fielddiff

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// compareFunc compares two values of the same Go type, and records the paths of their differences
// in w. Like the encoders of encoding/json, a compareFunc is built once for each type, so that a
// comparison does not need to inspect types.
type compareFunc func(w *walker, a, b reflect.Value)

// compareFuncs caches the results of compareFuncFor. It maps a reflect.Type to a compareFunc.
var compareFuncs sync.Map

// compareTyped compares two Go values and records the paths of their differences in w. The values
// can have different types, which counts as a difference. An invalid reflect.Value represents nil.
func compareTyped(w *walker, a, b reflect.Value) {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() {
		w.reportIf(a.IsValid() || b.IsValid())
		return
	}
	compareFuncFor(a.Type())(w, a, b)
}

// compareFuncFor returns the function that compares values of type t. It builds the function on
// first use and caches it.
func compareFuncFor(t reflect.Type) compareFunc {
	compare, found := compareFuncs.Load(t)
	if !found {
		compare, _ = compareFuncs.LoadOrStore(t, newCompareFunc(t))
	}
	return compare.(compareFunc)
}

func newCompareFunc(t reflect.Type) compareFunc {
	switch t { // These types are so common that reflection would be too slow for them.
	case reflect.TypeFor[metav1.Time]():
		return compareWith(func(a, b metav1.Time) bool { return a.Time.Equal(b.Time) })
	case reflect.TypeFor[resource.Quantity]():
		// Avoid Quantity.Equal, which takes minutes for a value such as 1e999999999.
		return compareWith(func(a, b resource.Quantity) bool { return a == b || reflect.DeepEqual(a, b) })
	case reflect.TypeFor[[]byte]():
		return compareWith(bytes.Equal)
	case reflect.TypeFor[map[string]string]():
		return compareStringMaps
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()) {
		// The type has a custom JSON encoding, so its Go field names would mean nothing to a user.
		return compareAsWhole
	}
	switch t.Kind() {
	case reflect.String:
		return func(w *walker, a, b reflect.Value) { w.reportIf(a.String() != b.String()) }
	case reflect.Bool:
		return func(w *walker, a, b reflect.Value) { w.reportIf(a.Bool() != b.Bool()) }
	case reflect.Int32, reflect.Int64:
		return func(w *walker, a, b reflect.Value) { w.reportIf(a.Int() != b.Int()) }
	case reflect.Interface:
		return func(w *walker, a, b reflect.Value) { compareTyped(w, a.Elem(), b.Elem()) }
	case reflect.Pointer:
		return newPointerCompareFunc(t)
	case reflect.Slice:
		return newSliceCompareFunc(t)
	case reflect.Map:
		return newMapCompareFunc(t)
	case reflect.Struct:
		return newStructCompareFunc(t)
	}
	return compareAsWhole
}

// compareWith returns a compareFunc that compares two values of type T with isEqual. If the values
// differ, the compareFunc records the current path.
func compareWith[T any](isEqual func(a, b T) bool) compareFunc {
	return func(w *walker, a, b reflect.Value) {
		valueA, _ := reflect.TypeAssert[T](a)
		valueB, _ := reflect.TypeAssert[T](b)
		w.reportIf(!isEqual(valueA, valueB))
	}
}

func compareAsWhole(w *walker, a, b reflect.Value) {
	w.reportIf(!reflect.DeepEqual(a.Interface(), b.Interface()))
}

func compareStringMaps(w *walker, a, b reflect.Value) {
	mapA, mapB := a.Interface().(map[string]string), b.Interface().(map[string]string)
	compareMaps(w, mapA, mapB, func(a, b string, isInBoth bool) { w.reportIf(!isInBoth || a != b) })
}

// elementCompareFunc returns a getter for the function that compares the elements of t. t must be a
// pointer, slice or map type. The comparison function is built lazily, because t can be a recursive
// type.
func elementCompareFunc(t reflect.Type) func() compareFunc {
	return sync.OnceValue(func() compareFunc { return compareFuncFor(t.Elem()) })
}

func newPointerCompareFunc(t reflect.Type) compareFunc {
	compareElements := elementCompareFunc(t)
	return func(w *walker, a, b reflect.Value) {
		if a.IsNil() || b.IsNil() {
			w.reportIf(a.IsNil() != b.IsNil())
			return
		}
		compareElements()(w, a.Elem(), b.Elem())
	}
}

func newSliceCompareFunc(t reflect.Type) compareFunc {
	compareElements := elementCompareFunc(t)
	return func(w *walker, a, b reflect.Value) {
		if a.Len() != b.Len() {
			w.reportIf(true)
			return
		}
		for n := range a.Len() {
			w.compareAt(pathElement{index: n, isIndex: true}, compareElements(), a.Index(n), b.Index(n))
		}
	}
}

func newMapCompareFunc(t reflect.Type) compareFunc {
	compareElements := elementCompareFunc(t)
	return func(w *walker, a, b reflect.Value) {
		keysInBoth := 0
		for _, key := range a.MapKeys() {
			if valueB := b.MapIndex(key); valueB.IsValid() {
				w.compareAt(pathElement{name: key.String()}, compareElements(), a.MapIndex(key), valueB)
				keysInBoth++
			} else {
				w.reportAt(pathElement{name: key.String()})
			}
		}
		if keysInBoth == b.Len() {
			return
		}
		for _, key := range b.MapKeys() {
			if !a.MapIndex(key).IsValid() {
				w.reportAt(pathElement{name: key.String()})
			}
		}
	}
}

func newStructCompareFunc(t reflect.Type) compareFunc {
	type jsonField struct {
		index   int
		name    string // the JSON name, or "" for an embedded struct whose fields are inlined
		compare compareFunc
	}
	var fields []jsonField
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !field.Anonymous {
			name = cmp.Or(name, field.Name)
		}
		if field.IsExported() && name != "-" {
			fields = append(fields, jsonField{field.Index[0], name, compareFuncFor(field.Type)})
		}
	}
	return func(w *walker, a, b reflect.Value) {
		for _, field := range fields {
			fieldA, fieldB := a.Field(field.index), b.Field(field.index)
			if isTriviallyEqual(fieldA, fieldB) {
				continue
			}
			if field.name == "" {
				field.compare(w, fieldA, fieldB)
			} else {
				w.compareAt(pathElement{name: field.name}, field.compare, fieldA, fieldB)
			}
		}
	}
}

// isTriviallyEqual reports whether a and b are equal strings or are both nil. This fast check
// covers most fields of an object. If it returns false, the values can still be equal. a and b must
// have the same type.
func isTriviallyEqual(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.String:
		return a.String() == b.String()
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return a.IsNil() && b.IsNil()
	}
	return false
}

// compareAt calls compare for a and b, with element appended to the current path. If the path
// reaches maxDepth, it compares the values as a whole instead.
func (w *walker) compareAt(element pathElement, compare compareFunc, a, b reflect.Value) {
	if !w.enter(element) {
		return
	}
	if len(w.path) == maxDepth {
		compare = compareAsWhole
	}
	compare(w, a, b)
	w.leave()
}

// reportAt records a difference at the current path followed by element.
func (w *walker) reportAt(element pathElement) {
	if w.enter(element) {
		w.reportIf(true)
		w.leave()
	}
}
