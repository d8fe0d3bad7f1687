package informertest

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// field is a place in an object, with its schema.
type field struct {
	path   string // empty for the object itself
	schema *spec.Schema
	place  func(value any) any // returns a whole object that has the value here

	rules     []string // the CEL rules about this field, written with it as self
	above     []string // the CEL rules of its ancestors
	mayRefuse bool     // whether a rule that we cannot evaluate may be about this field
}

// child returns a field below f. wrap makes a value of f from a value of the child.
func (f field) child(path string, s *spec.Schema, wrap func(any) any) field {
	c := field{path: path, schema: s, rules: rulesOf(s), above: slices.Concat(f.above, f.rules)}
	c.place = func(value any) any { return f.place(wrap(value)) }
	c.mayRefuse = slices.ContainsFunc(c.rules, func(rule string) bool { return !isSuggested(rule) })
	return c
}

// property returns a field of the object f, in which it stands beside the siblings.
func (f field) property(name string, siblings map[string]any) field {
	s := f.schema.Properties[name]
	c := f.child(strings.TrimPrefix(f.path+"."+name, "."), &s, func(value any) any { return with(siblings, name, value) })
	for _, rule := range f.rules {
		if strings.Contains(rule, "self."+name) {
			c.rules = append(c.rules, strings.ReplaceAll(rule, "self."+name, "self"))
		}
	}
	// A rule can only read a property by its name. Keywords and some characters are escaped in it.
	escaped := strings.NewReplacer("__", "__underscores__", ".", "__dot__", "-", "__dash__", "/", "__slash__").Replace(name)
	for _, rule := range c.above {
		words := identifier.FindAllString(rule, -1)
		named := slices.Contains(words, escaped) || slices.Contains(words, "__"+name+"__")
		c.mayRefuse = c.mayRefuse || named && !isSuggested(strings.ReplaceAll(rule, "self."+name, "self"))
	}
	return c
}

var identifier = regexp.MustCompile(`\w+`)

// element returns the items of a list or the values of a map, and false if f is neither.
func (f field) element() (field, bool) {
	var c field
	switch s := f.schema; {
	case s.Items != nil && s.Items.Schema != nil:
		c = f.child(f.path+"[*]", s.Items.Schema, func(value any) any { return []any{value} })
	case s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil:
		c = f.child(f.path+"[*]", s.AdditionalProperties.Schema, func(value any) any { return map[string]any{"x": value} })
	default:
		return field{}, false
	}
	c.mayRefuse = c.mayRefuse || f.mayRefuse
	return c, true
}

// isResource reports whether the API server itself validates apiVersion, kind and metadata of the field.
func (f field) isResource() bool { return f.path == "" || has(f.schema, embeddedResource) }

// isBuiltIn reports whether a property is one of those.
func (f field) isBuiltIn(name string) bool {
	return f.isResource() && (name == "apiVersion" || name == "kind" || name == "metadata")
}

func with(object map[string]any, name string, value any) map[string]any {
	result := map[string]any{}
	maps.Copy(result, object)
	result[name] = value
	return result
}

// search walks one schema, and tries values in each field.
type search struct {
	goType           reflect.Type
	names            []string // of all fields in goType, at any depth
	apiVersion, kind string
}

func (s search) run(schema *spec.Schema) ([]finding, error) {
	prepare(schema)
	root := field{schema: schema, rules: rulesOf(schema), place: func(value any) any { return value }}
	if err := s.decode(s.smallestObject(root)); err != nil {
		return nil, fmt.Errorf("not even the smallest object decodes, so this may be the wrong type: %w", err)
	}
	return s.walk(root, nil), nil
}

// walk returns the findings in f and below. An error that is the same as parentErr is not the field's fault.
func (s search) walk(f field, parentErr error) (found []finding) {
	smallest, _ := s.smallest(f)
	siblings, _ := smallest.(map[string]any)
	values := candidates(f.schema)
	if f.schema.Type.Contains("object") || f.schema.Type.Contains("array") {
		values = []any{nil} // What is inside has its own turn, and its own name in a finding.
	}
	for _, value := range slices.Concat(values, []any{smallest}, s.withUnknownFields(f, siblings)) {
		if !f.admits(value) {
			continue
		}
		if err := s.decode(f.place(value)); isNew(err, parentErr) {
			found = append(found, newFinding(f, value, err))
			break
		}
	}

	// If the field has the wrong type altogether, then so has everything in it.
	err := s.decode(f.place(smallest))
	if err != nil && len(found) > 0 {
		return found
	}
	for _, name := range slices.Sorted(maps.Keys(f.schema.Properties)) {
		if !f.isBuiltIn(name) {
			found = append(found, s.walk(f.property(name, siblings), err)...)
		}
	}
	if element, ok := f.element(); ok {
		found = append(found, s.walk(element, err)...)
	}
	return found
}

// withUnknownFields returns objects with a field that only the Go type may know, unless the API server prunes those.
func (s search) withUnknownFields(f field, siblings map[string]any) (objects []any) {
	additional := f.schema.AdditionalProperties
	if additional != nil && additional.Schema != nil || additional == nil && !has(f.schema, preserveUnknown) {
		return nil
	}
	for _, name := range s.names {
		if _, declared := f.schema.Properties[name]; !declared && !f.isBuiltIn(name) {
			objects = append(objects, with(siblings, name, "x"), with(siblings, name, true)) // few types decode both
		}
	}
	return objects
}

// smallest returns a value with only what the schema requires, and whether it is harmless to the decoder. It gives a
// type's own UnmarshalJSON the required fields that it may count on.
func (s search) smallest(f field) (value any, harmless bool) {
	var values []any
	element, hasElements := f.element()
	switch {
	case f.schema.Type.Contains("array"):
		list := []any{}
		if n := f.schema.MinItems; n != nil && hasElements {
			if item, ok := s.smallest(element); ok {
				list = slices.Repeat([]any{item}, int(*n))
			}
		}
		values = []any{list}
	case f.schema.Type.Contains("object") || len(f.schema.Properties) > 0:
		values = []any{s.smallestObject(f)}
	default:
		values = slices.DeleteFunc(candidates(f.schema), func(value any) bool { return value == nil || !f.admits(value) })
	}
	for _, value := range values {
		if s.decode(f.place(value)) == nil {
			return value, true
		}
	}
	if len(values) == 0 {
		return nil, false
	}
	return values[0], false
}

func (s search) smallestObject(f field) map[string]any {
	object := map[string]any{}
	if f.isResource() {
		object["apiVersion"], object["kind"], object["metadata"] = s.apiVersion, s.kind, map[string]any{"name": "example"}
	}
	for _, name := range slices.Sorted(maps.Keys(f.schema.Properties)) {
		property := f.schema.Properties[name]
		if f.isBuiltIn(name) || property.Default == nil && !slices.Contains(f.schema.Required, name) {
			continue
		}
		// A property that cannot decode is left out, so that it does not hide the findings of its siblings.
		value, harmless := s.smallest(f.property(name, object))
		if harmless || value != nil && s.decode(f.place(object)) != nil {
			object[name] = value
		}
	}
	return object
}

func isNew(err, previous error) bool {
	return err != nil && (previous == nil || err.Error() != previous.Error())
}

// decode decodes an object as an informer does.
func (s search) decode(object any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return rawOf(object).Unmarshal(reflect.New(s.goType).Interface().(runtime.Object))
}

func rawOf(object any) wire.Raw {
	return wire.Raw{Encoding: wire.EncodingOf(runtime.ContentTypeJSON), Data: toJSON(object)}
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
				name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				names[cmp.Or(name, f.Name)] = true
				visit(f.Type)
			}
		}
	}
	visit(t)
	return slices.Sorted(maps.Keys(names))
}
