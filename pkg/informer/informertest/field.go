package informertest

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

// field is a place in an object, with its schema.
type field struct {
	path       string // empty for the object itself
	schema     *spec.Schema
	objectWith func(value any) any // returns a whole object that has the value here
	maxValues  float64             // how many values one object can have here; infinite in a list or map without a bound

	goType       reflect.Type   // never a pointer; nil if the Go type has no such field
	enclosing    kubernetesType // the type of Kubernetes that the field is inside of, if any
	inConditions bool           // whether it is in a list of metav1.Condition, which a marker on the list can reach

	rules          []string // the CEL rules about this field, written with it as self
	ancestorRules  []string // the CEL rules of its ancestors
	hasUnknownRule bool     // whether a rule that we cannot evaluate may be about this field
}

// child returns a field below f. wrap makes a value of f from a value of the child.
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

// property returns a field of the object f, in which it stands beside the siblings.
func (f field) property(name string, siblings map[string]any) field {
	s := f.schema.Properties[name]
	goType, inlined := propertyType(f.goType, name)
	c := f.child(strings.TrimPrefix(f.path+"."+name, "."), &s, goType, func(value any) any { return withProperty(siblings, name, value) })
	c.enclosing = c.enclosing.outermost(inlined, c.path) // not f.path, whose entry would also cover the fields that are not inlined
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

// namesProperty reports whether a CEL rule may read a property, which it can do only by that property's name. CEL escapes
// keywords and some characters in a name.
func namesProperty(rule, name string) bool {
	escaped := strings.NewReplacer("__", "__underscores__", ".", "__dot__", "-", "__dash__", "/", "__slash__").Replace(name)
	words := identifier.FindAllString(rule, -1)
	return slices.Contains(words, escaped) || slices.Contains(words, "__"+name+"__")
}

var identifier = regexp.MustCompile(`\w+`)

// element returns the items of a list or the values of a map, and false if f is neither.
func (f field) element() (field, bool) {
	var c field
	path, goType := f.path+"[*]", elementType(f.goType)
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

// isResource reports whether the API server itself validates apiVersion, kind and metadata of the field.
func (f field) isResource() bool { return f.path == "" || hasExtension(f.schema, embeddedResource) }

// isMetaField reports whether a property of f is one that the API server itself validates.
func (f field) isMetaField(name string) bool {
	return f.isResource() && (name == "apiVersion" || name == "kind" || name == "metadata")
}

// withProperty returns a copy of object that has one more property.
func withProperty(object map[string]any, name string, value any) map[string]any {
	result := map[string]any{}
	maps.Copy(result, object)
	result[name] = value
	return result
}
