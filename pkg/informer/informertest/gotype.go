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

// kubernetesType is a place where the resource uses a type of Kubernetes, to whose fields it can add no markers. The zero value is
// no such place.
type kubernetesType struct {
	goType     reflect.Type
	knownEntry string // for the list of known fields
}

// outermost returns the embedding of what is inside the type t at path. The outermost one counts.
func (k kubernetesType) outermost(t reflect.Type, path string) kubernetesType {
	if k.goType != nil || !isKubernetesType(t) {
		return k
	}
	for strings.HasSuffix(path, "[*]") {
		path = strings.TrimSuffix(path, "[*]")
	}
	return kubernetesType{goType: t, knownEntry: path}
}

// isKubernetesType reports whether Kubernetes decides the schema of what is inside t. It does not for a type that decodes itself,
// such as a RawExtension.
func isKubernetesType(t reflect.Type) bool {
	if t == nil {
		return false
	}
	return (strings.HasPrefix(t.PkgPath(), "k8s.io/api/") || strings.HasPrefix(t.PkgPath(), "k8s.io/apimachinery/")) && !hasCustomDecoder(t)
}

func hasCustomDecoder(t reflect.Type) bool {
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
		if isKubernetesType(inner) {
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
