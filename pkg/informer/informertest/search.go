package informertest

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// search walks one schema, and tries values in each field.
type search struct {
	goType           reflect.Type
	names            []string // of all fields in goType, at any depth
	apiVersion, kind string
}

func (s search) run(schema *spec.Schema) ([]finding, error) {
	normalizeSchema(schema)
	root := field{schema: schema, goType: s.goType, maxValues: 1, rules: rulesOf(schema), objectWith: func(value any) any { return value }}
	if err := s.decode(s.smallestObject(root)); err != nil {
		return nil, fmt.Errorf("not even the smallest object of %s decodes, so this may be the wrong type, "+
			"or the object needs an APIVersion: %w", s.apiVersion, err)
	}
	return s.walk(root, nil), nil
}

// walk returns the findings in f and below. An error that is the same as parentErr is not the field's fault.
func (s search) walk(f field, parentErr error) (found []finding) {
	smallest, _ := s.smallest(f)
	for _, value := range plausibleFirst(f.schema, s.valuesToTry(f, smallest)) {
		if !f.admits(value) {
			continue
		}
		if err := s.decode(f.objectWith(value)); isNewError(err, parentErr) {
			found = append(found, newFinding(f, value, s.validLike(f, value), err))
			break
		}
	}

	// If the field has the wrong type altogether, then so has everything in it.
	err := s.decode(f.objectWith(smallest))
	if err != nil && len(found) > 0 {
		return found
	}
	siblings, _ := smallest.(map[string]any) // nil unless f is an object
	for _, name := range slices.Sorted(maps.Keys(f.schema.Properties)) {
		if !f.isMetaField(name) {
			found = append(found, s.walk(f.property(name, siblings), err)...)
		}
	}
	if element, ok := f.element(); ok {
		found = append(found, s.walk(element, err)...)
	}
	return found
}

// valuesToTry returns the values for f itself. The schema may refuse any of them.
func (s search) valuesToTry(f field, smallest any) []any {
	values := []any{nil} // What is inside an object or a list has its own turn, and its own name in a finding.
	if !f.schema.Type.Contains("object") && !f.schema.Type.Contains("array") {
		values = candidates(f.schema)
	}
	siblings, _ := smallest.(map[string]any) // nil unless f is an object
	return slices.Concat(values, []any{smallest}, s.withUnknownFields(f, siblings))
}

// validLike returns a value that f admits and that decodes, of the same JSON type as like if it finds one, or else nil.
func (s search) validLike(f field, like any) any {
	for _, value := range candidates(f.schema) {
		if reflect.TypeOf(value) == reflect.TypeOf(like) && f.admits(value) && s.decode(f.objectWith(value)) == nil {
			return value
		}
	}
	if value, decodes := s.smallest(f); decodes {
		return value
	}
	return nil
}

// keepsUnknownFields reports whether the API server stores properties that the schema does not declare, without validating them.
func keepsUnknownFields(s *spec.Schema) bool {
	if s.AdditionalProperties != nil {
		return s.AdditionalProperties.Schema == nil
	}
	return hasExtension(s, preserveUnknown)
}

// withUnknownFields returns objects with a field that only the Go type may know, unless the API server prunes those.
func (s search) withUnknownFields(f field, siblings map[string]any) (objects []any) {
	if !keepsUnknownFields(f.schema) {
		return nil
	}
	for _, name := range s.names {
		if _, declared := f.schema.Properties[name]; !declared && !f.isMetaField(name) {
			objects = append(objects, withProperty(siblings, name, "x"), withProperty(siblings, name, true)) // few types decode both
		}
	}
	return objects
}

// smallest returns a value with only what the schema requires, and whether it is harmless to the decoder. It gives a
// type's own UnmarshalJSON the required fields that it may count on.
func (s search) smallest(f field) (value any, decodes bool) {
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
		if s.decode(f.objectWith(value)) == nil {
			return value, true
		}
	}
	if len(values) == 0 {
		return nil, false
	}
	return values[0], false
}

// smallestObject returns an object with the properties that are required or have a default.
func (s search) smallestObject(f field) map[string]any {
	object := map[string]any{}
	if f.isResource() {
		object["apiVersion"], object["kind"], object["metadata"] = s.apiVersion, s.kind, map[string]any{"name": "example"}
	}
	for _, name := range slices.Sorted(maps.Keys(f.schema.Properties)) {
		isAlwaysStored := f.schema.Properties[name].Default != nil || slices.Contains(f.schema.Required, name)
		if f.isMetaField(name) || !isAlwaysStored {
			continue
		}
		// A property that cannot decode is left out, so that it does not hide the findings of its siblings. It stays if the
		// object does not decode without it either.
		value, decodes := s.smallest(f.property(name, object))
		if decodes || (value != nil && s.decode(f.objectWith(object)) != nil) {
			object[name] = value
		}
	}
	return object
}

func isNewError(err, previous error) bool {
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
