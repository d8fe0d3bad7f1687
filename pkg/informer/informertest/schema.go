package informertest

import (
	"slices"
	"strings"

	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"
)

const (
	intOrString      = "x-kubernetes-int-or-string"
	preserveUnknown  = "x-kubernetes-preserve-unknown-fields"
	embeddedResource = "x-kubernetes-embedded-resource"
)

func hasExtension(s *spec.Schema, extension string) bool { return s.Extensions[extension] == true }

// normalizeSchema changes a schema as the API server does before it validates with it.
func normalizeSchema(s *spec.Schema) {
	if s == nil {
		return
	}
	if !isFormatEnforced(s) {
		s.Format = ""
	}
	if hasExtension(s, intOrString) {
		s.Type = spec.StringOrArray{"integer", "string"}
	}
	for name, property := range s.Properties {
		normalizeSchema(&property)
		s.Properties[name] = property
	}
	for _, schemas := range [][]spec.Schema{s.AllOf, s.AnyOf, s.OneOf} {
		for i := range schemas {
			normalizeSchema(&schemas[i])
		}
	}
	normalizeSchema(s.Not)
	if s.Items != nil && s.Items.Schema != nil {
		if hasExtension(s, preserveUnknown) { // on a list, it is about the items
			s.Items.Schema.AddExtension(preserveUnknown, true)
		}
		normalizeSchema(s.Items.Schema)
	}
	if s.AdditionalProperties != nil {
		normalizeSchema(s.AdditionalProperties.Schema)
	}
}

// isFormatEnforced reports whether the API server checks the format. It ignores others, such as uint32, in silence.
func isFormatEnforced(s *spec.Schema) bool {
	switch {
	case s.Type.Contains("integer"):
		return s.Format == "int32" || s.Format == "int64"
	case s.Type.Contains("number"):
		return s.Format == "float" || s.Format == "double"
	case s.Type.Contains("string"), len(s.Type) == 0:
		return strfmt.Default.ContainsName(s.Format)
	}
	return false
}

// admits reports whether the API server would store the value in the field, for all that we know of its CEL rules.
func (f field) admits(value any) bool {
	if value == nil && !f.schema.Nullable { // it is pruned
		return false
	}
	return validate.NewSchemaValidator(f.schema, nil, "", strfmt.Default).Validate(value).IsValid() &&
		!slices.ContainsFunc(f.rules, func(rule string) bool { return ruleRejects(rule, f.schema, value) })
}

// rulesOf returns the CEL rules that apply to a new object. A transition rule does not.
func rulesOf(s *spec.Schema) (rules []string) {
	validations, _ := s.Extensions["x-kubernetes-validations"].([]any)
	for _, item := range validations {
		validation, _ := item.(map[string]any)
		rule, _ := validation["rule"].(string)
		if !strings.Contains(rule, "oldSelf") || validation["optionalOldSelf"] == true {
			rules = append(rules, rule)
		}
	}
	return rules
}

// The CEL rules that we suggest where no other marker would do. Neither compares types with ==, for which the API server
// estimates a cost that is beyond its limit in most lists.
const (
	// The validator admits a list for any string that has a format, and "t" and "z" in a date-time. A rule that reads the
	// field fails for both, because CEL cannot convert them.
	formatRule = "dyn(self) != null"
	// controller-gen refuses Minimum and Maximum on an IntOrString.
	int32Rule = "type(self) in [string] || (self >= -2147483648 && self <= 2147483647)"
)

func isSuggestedRule(rule string) bool { return rule == formatRule || rule == int32Rule }

// ruleRejects evaluates a suggested rule, and returns false for any other.
func ruleRejects(rule string, s *spec.Schema, value any) bool {
	switch value := value.(type) {
	case []any:
		return isSuggestedRule(rule)
	case string:
		_, err := strfmt.ParseDateTime(value)
		return rule == formatRule && s.Format == "date-time" && err != nil
	case int64:
		return rule == int32Rule && value != int64(int32(value))
	case float64:
		return rule == int32Rule
	}
	return false
}
