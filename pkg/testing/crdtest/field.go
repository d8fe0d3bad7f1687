package crdtest

import (
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kube-openapi/pkg/validation/spec"
)

// field describes one field of a custom resource, including its path, its schema and its Go type.
type field struct {
	// path is the path of the field, for example "spec.steps[*]". It is empty for the root object.
	path   string
	schema *spec.Schema
	// objectWith returns a complete object in which this field is set to the given value.
	objectWith func(value any) any
	// maxValues is the maximum number of times that this field can occur in one object. It is
	// infinite inside an unbounded list or map.
	maxValues float64

	// goType is the Go type of the field, with pointers removed. It is nil if the field exists only
	// in the schema.
	goType reflect.Type
	// enclosing is the Kubernetes type that contains the field, or the zero value.
	enclosing kubernetesType
	// inConditions is true inside a list of metav1.Condition. A marker on that list can validate
	// the field, even though Kubernetes defines the type.
	inConditions bool

	// rules holds the CEL rules that apply to this field, rewritten so that self is the field.
	rules []string
	// ancestorRules holds the CEL rules of all ancestors of the field.
	ancestorRules []string
	// hasUnknownRule is true if a CEL rule that this package cannot evaluate might apply to the
	// field.
	hasUnknownRule bool
}

// child returns a field that is nested directly in f. The wrap function takes a value of the child
// and returns a value of f that contains it.
func (f field) child(path string, s *spec.Schema, goType reflect.Type, wrap func(any) any) field {
	c := field{
		path: path, schema: s, maxValues: f.maxValues,
		goType: goType, enclosing: f.enclosing, inConditions: f.inConditions,
		rules: rulesOf(s), ancestorRules: slices.Concat(f.ancestorRules, f.rules),
	}
	c.objectWith = func(value any) any { return f.objectWith(wrap(value)) }
	c.hasUnknownRule = slices.ContainsFunc(c.rules, func(rule string) bool { return !isSuggestedRule(rule) })
	if !f.inConditions {
		c.enclosing = c.enclosing.outermost(f.goType, f.path)
	}
	return c
}

// property returns the field for the named property of the object f. siblings holds the other
// properties to set in f whenever a value is tried in the returned field.
func (f field) property(name string, siblings map[string]any) field {
	s := f.schema.Properties[name]
	goType, inlined := propertyType(f.goType, name)
	c := f.child(strings.TrimPrefix(f.path+"."+name, "."), &s, goType, func(value any) any { return withProperty(siblings, name, value) })
	// Use c.path, because listing f.path as known would also hide the findings in fields that are
	// not inlined.
	c.enclosing = c.enclosing.outermost(inlined, c.path)
	for _, rule := range f.rules {
		if strings.Contains(rule, "self."+name) {
			c.rules = append(c.rules, strings.ReplaceAll(rule, "self."+name, "self"))
		}
	}
	for _, rule := range c.ancestorRules {
		if namesProperty(rule, name) && !isSuggestedRule(strings.ReplaceAll(rule, "self."+name, "self")) {
			c.hasUnknownRule = true
		}
	}
	return c
}

// namesProperty reports whether a CEL rule mentions the named property. A rule cannot read a
// property without mentioning it. The check takes into account that CEL escapes keywords and some
// characters in property names.
func namesProperty(rule, name string) bool {
	escaped := strings.NewReplacer("__", "__underscores__", ".", "__dot__", "-", "__dash__", "/", "__slash__").Replace(name)
	words := identifier.FindAllString(rule, -1)
	return slices.Contains(words, escaped) || slices.Contains(words, "__"+name+"__")
}

var identifier = regexp.MustCompile(`\w+`)

// element returns the field that represents the items of the list f or the values of the map f. It
// returns false if f is neither a list nor a map.
func (f field) element() (field, bool) {
	var c field
	path := f.path + "[*]"
	goType := elementType(f.goType)
	switch s := f.schema; {
	case s.Items != nil && s.Items.Schema != nil:
		c = f.child(path, s.Items.Schema, goType, func(value any) any { return []any{value} })
		c.maxValues *= boundOf(s.MaxItems)
		c.inConditions = goType == reflect.TypeFor[metav1.Condition]()
	case s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil:
		c = f.child(path, s.AdditionalProperties.Schema, goType, func(value any) any { return map[string]any{"x": value} })
		c.maxValues *= boundOf(s.MaxProperties)
	default:
		return field{}, false
	}
	c.hasUnknownRule = c.hasUnknownRule || f.hasUnknownRule
	return c, true
}

func boundOf(limit *int64) float64 {
	if limit == nil {
		return math.Inf(1)
	}
	return float64(*limit)
}

// isResource reports whether f is the root object or an embedded resource. The API server validates
// the apiVersion, kind and metadata of such an object regardless of the schema.
func (f field) isResource() bool { return f.path == "" || hasExtension(f.schema, embeddedResource) }

// isMetaField reports whether name is the apiVersion, kind or metadata property of a resource. The
// API server validates these properties regardless of the schema.
func (f field) isMetaField(name string) bool {
	return f.isResource() && (name == "apiVersion" || name == "kind" || name == "metadata")
}

// withProperty returns a shallow copy of object with the named property set to value.
func withProperty(object map[string]any, name string, value any) map[string]any {
	result := map[string]any{}
	maps.Copy(result, object)
	result[name] = value
	return result
}
