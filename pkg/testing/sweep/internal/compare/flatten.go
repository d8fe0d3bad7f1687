package compare

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// These values represent an empty map and an empty list. They are recorded because an empty map can
// mean the opposite of a missing map, for example in a label selector.
const (
	emptyMap  = "{}"
	emptyList = "[]"
)

// orderSuffix is appended to the path of a list to form a synthetic field, such as
// ".spec.env(order)". That field holds the names of the list items in order.
const orderSuffix = "(order)"

// serverFields lists the fields that the API server maintains. They are never compared.
var serverFields = sets.New(".metadata.uid", ".metadata.resourceVersion", ".metadata.generation",
	".metadata.creationTimestamp", ".metadata.managedFields", ".metadata.selfLink")

// leaf is a field without nested fields, together with its path. The type of the value is string,
// bool, int64, float64 or unquoted.
type leaf struct {
	path  string
	value any
}

// unquoted is a string that is printed without quotes, such as the placeholder {} for an empty map.
type unquoted string

// flatten converts a decoded JSON value into a flat list of paths and scalar values. path is the
// path of value itself. Null fields and the fields in serverFields are omitted.
func flatten(path string, value any) (leaves []leaf) {
	if serverFields.Has(path) {
		return nil
	}
	switch value := value.(type) {
	case nil:
		return nil
	case map[string]any:
		for name, child := range value {
			leaves = append(leaves, flatten(path+"."+name, child)...)
		}
		if len(leaves) == 0 {
			return []leaf{{path, unquoted(emptyMap)}}
		}
		return leaves
	case []any:
		return flattenList(path, value)
	default:
		return []leaf{{path, value}}
	}
}

// flattenList flattens a list. If all items have unique names, their paths use the names instead of
// indexes, as in ".env[HOME]". An inserted item then causes one difference instead of shifting all
// later items. The order of the names is recorded as a separate field.
func flattenList(path string, items []any) (leaves []leaf) {
	if len(items) == 0 {
		return []leaf{{path, unquoted(emptyList)}}
	}
	names := itemNames(path, items)
	for i, item := range items {
		key := strconv.Itoa(i)
		if names != nil {
			key = names[i]
		}
		if item == nil {
			item = unquoted("null")
		}
		leaves = append(leaves, flatten(path+"["+key+"]", item)...)
	}
	// In the metadata and the status, the order is not compared, because it only shows which item
	// was added first.
	if len(names) > 1 && !isBelow(path, ".metadata") && !IsStatus(path) {
		leaves = append(leaves, leaf{path + orderSuffix, unquoted(strings.Join(names, ", "))})
	}
	return leaves
}

// itemNames returns the name of each list item. That is the type for a condition, the string itself
// for a finalizer, and otherwise the name field. It returns nil if a name is missing or duplicated.
func itemNames(path string, items []any) (names []string) {
	for _, item := range items {
		fields, _ := item.(map[string]any)
		name := fields["name"]
		if path == ".metadata.finalizers" {
			name = item
		} else if strings.HasSuffix(path, ".conditions") && fields["type"] != nil {
			name = fields["type"]
		}
		if name == nil || slices.Contains(names, fmt.Sprint(name)) {
			return nil
		}
		names = append(names, fmt.Sprint(name))
	}
	return names
}

// isBelow reports whether path equals ancestor or is nested in it. For example, ".spec.replicas" is
// below ".spec".
func isBelow(path, ancestor string) bool {
	rest, found := strings.CutPrefix(path, ancestor)
	return found && (rest == "" || strings.ContainsAny(rest[:1], ".[("))
}

// format converts a field value to the normalized string that is compared and printed. Only strings
// are quoted, so that the number 1 differs from the string "1".
func format(value any, normalize func(string) string) string {
	switch value := value.(type) {
	case string:
		return strconv.Quote(normalize(value))
	case float64:
		return normalize(strconv.FormatFloat(value, 'f', -1, 64))
	default:
		return normalize(fmt.Sprint(value))
	}
}

// IsStatus reports whether path is ".status" or a field inside it.
func IsStatus(path string) bool { return isBelow(path, ".status") }
