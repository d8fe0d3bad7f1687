package controller

import (
	"encoding/json"
	"strings"

	"k8s.io/apimachinery/pkg/util/yaml"
)

// patchedPaths returns the fields that a patch of any type sets or removes, in the form of Trigger.Fields. They tell the event of
// a patch from an edit that has preceded a patch without effect: both have the resourceVersion of the response.
//
// A path ends at a list, because a patch does not have the indexes of the object. The result is nil if the patch cannot be parsed.
func patchedPaths(patch []byte) []string {
	var content any
	if json.Unmarshal(patch, &content) != nil && yaml.Unmarshal(patch, &content) != nil {
		return nil
	}
	switch content := content.(type) {
	case map[string]any:
		if stringData, found := content["stringData"]; found { // which a Secret stores in data
			return appendPaths(appendPaths([]string{}, "", content), ".data", stringData)
		}
		return appendPaths([]string{}, "", content)
	case []any:
		return jsonPatchPaths(content)
	}
	return nil
}

func appendPaths(paths []string, path string, value any) []string {
	fields, isObject := value.(map[string]any)
	if !isObject {
		return append(paths, printable(path))
	}
	for name, field := range fields {
		paths = appendPaths(paths, path+"."+name, field)
	}
	return paths
}

// jsonPointerEscapes are those of RFC 6901.
var jsonPointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

func jsonPatchPaths(operations []any) []string {
	paths := []string{}
	for _, o := range operations {
		operation, _ := o.(map[string]any)
		pointer, _ := operation["path"].(string)
		if operation["op"] == "test" {
			continue
		}
		var path string
		for _, name := range strings.Split(pointer, "/")[1:] {
			if isIndex := strings.Trim(name, "-0123456789") == ""; isIndex {
				break
			}
			path += "." + jsonPointerEscapes.Replace(name)
		}
		paths = append(paths, printable(path))
	}
	return paths
}

// overlap reports whether two paths are equal, or one is below the other.
func overlap(a, b string) bool {
	if len(a) < len(b) {
		a, b = b, a
	}
	rest, found := strings.CutPrefix(a, b)
	return found && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
