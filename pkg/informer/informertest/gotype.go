package informertest

import (
	"cmp"
	"encoding"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
)

// embedding is a place where the resource uses a type of Kubernetes, to whose fields it can add no markers. The zero value is
// no such place.
type embedding struct {
	goType reflect.Type
	entry  string // for the list of known fields
}

// enter returns the embedding of what is inside the type t at path. The outermost one counts.
func (e embedding) enter(t reflect.Type, path string) embedding {
	if e.goType != nil || !isOfKubernetes(t) {
		return e
	}
	for strings.HasSuffix(path, "[*]") {
		path = strings.TrimSuffix(path, "[*]")
	}
	return embedding{goType: t, entry: path}
}

// isOfKubernetes reports whether Kubernetes decides the schema of what is inside t. It does not for a type that decodes itself,
// such as a RawExtension.
func isOfKubernetes(t reflect.Type) bool {
	if t == nil {
		return false
	}
	return (strings.HasPrefix(t.PkgPath(), "k8s.io/api/") || strings.HasPrefix(t.PkgPath(), "k8s.io/apimachinery/")) && !decodesItself(t)
}

func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// propertyType returns the type into which t decodes a property, or nil if there is none. If the property belongs to a type of
// Kubernetes that t inlines, it returns that too.
func propertyType(t reflect.Type, name string) (property, inlined reflect.Type) {
	if t == nil || t.Kind() != reflect.Struct {
		return elementType(t), nil
	}
	var anonymous []reflect.Type
	for f := range t.Fields() {
		if f.Anonymous && tagName(f) == "" {
			anonymous = append(anonymous, indirect(f.Type))
		} else if cmp.Or(tagName(f), f.Name) == name {
			return indirect(f.Type), nil
		}
	}
	for _, inner := range anonymous {
		if property, inlined = propertyType(inner, name); property == nil {
			continue
		}
		if isOfKubernetes(inner) {
			return property, inner
		}
		return property, inlined
	}
	return nil, nil
}

// elementType returns the type of the items of a list or the values of a map, or nil if t is neither.
func elementType(t reflect.Type) reflect.Type {
	if t == nil || (t.Kind() != reflect.Slice && t.Kind() != reflect.Array && t.Kind() != reflect.Map) {
		return nil
	}
	return indirect(t.Elem())
}

func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func tagName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// jsonNames returns the JSON names of the fields of t and of all types in it.
func jsonNames(t reflect.Type) []string {
	names, seen := map[string]bool{}, map[reflect.Type]bool{}
	var visit func(reflect.Type)
	visit = func(t reflect.Type) {
		if seen[t] {
			return
		}
		seen[t] = true
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			visit(t.Elem())
		case reflect.Struct:
			for f := range t.Fields() {
				names[cmp.Or(tagName(f), f.Name)] = true
				visit(f.Type)
			}
		}
	}
	visit(t)
	return slices.Sorted(maps.Keys(names))
}
