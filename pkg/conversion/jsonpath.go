package conversion

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

var (
	subscript = regexp.MustCompile(`\[.*?\]`)
	plainName = regexp.MustCompile(`^[\w-]+$`)
)

// checkJSONPaths reports each path of a version's scale subresource, printer columns and selectable
// fields that names a missing field. With such a path, "kubectl scale" succeeds without any effect.
func checkJSONPaths(version map[string]any, root *schema) error {
	var errs []error
	check := func(setting string, path any) {
		if text, _ := path.(string); root.lacks(text) {
			errs = append(errs, fmt.Errorf("%s has no field %s for its %s: use the path after the moves", version["name"], text, setting))
		}
	}
	scale, _, _ := unstructured.NestedMap(version, "subresources", "scale")
	for _, setting := range []string{"specReplicasPath", "statusReplicasPath", "labelSelectorPath"} {
		check(setting, scale[setting])
	}
	for _, setting := range []string{"additionalPrinterColumns", "selectableFields"} {
		items, _ := version[setting].([]any)
		for _, item := range items {
			item, _ := item.(map[string]any)
			check(setting, item["jsonPath"])
		}
	}
	return errors.Join(errs...)
}

// lacks reports whether a JSONPath names a field that s cannot hold. It stops reading the path at a
// field with arbitrary content, such as a map, and at any syntax but names and subscripts.
func (s *schema) lacks(jsonPath string) bool {
	for _, name := range strings.Split(subscript.ReplaceAllString(jsonPath, "."+wildcard), ".")[1:] {
		if s.children[name] == nil {
			isOpen := len(s.children) == 0 || s.children[wildcard] != nil || s.keywords[keywordUnknownFields] == true
			isCommon := s.path == "" && slices.Contains(commonFields, name)
			return !isOpen && !isCommon && plainName.MatchString(name)
		}
		s = s.children[name]
	}
	return false
}
