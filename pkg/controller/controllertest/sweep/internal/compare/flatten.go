package compare

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// These values stand for a map and a list without content. An empty map can mean the opposite of a
// missing one, for example as a label selector.
const (
	emptyMap  = "{}"
	emptyList = "[]"
)

// orderSuffix ends the path of a field that holds the order of a list whose items have names.
const orderSuffix = "(order)"

// serverFields lists the fields that the API server maintains, which are never compared.
var serverFields = sets.New(".metadata.uid", ".metadata.resourceVersion", ".metadata.generation",
	".metadata.creationTimestamp", ".metadata.managedFields", ".metadata.selfLink")

// leaf is a field that has no fields below it. Its value is a string, a bool, an int64, a float64
// or a literal.
type leaf struct {
	path  string
	value any
}

// unquoted is a value that is printed without quotes.
type unquoted string

// flatten returns the leaves at and below a path. A field that is null counts as missing.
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

// flattenList identifies the items of a list by their names if they have any, so that one more item
// is one difference and does not shift all others. The order is then a field of its own.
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
	// In the metadata and the status, the order only shows which item was added first.
	if len(names) > 1 && !isBelow(path, ".metadata") && !IsStatus(path) {
		leaves = append(leaves, leaf{path + orderSuffix, unquoted(strings.Join(names, ", "))})
	}
	return leaves
}

// itemNames returns a name for each item of a list, or nil if some have no name or the same name.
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

// isBelow reports whether path is ancestor, or names something inside ancestor.
func isBelow(path, ancestor string) bool {
	rest, found := strings.CutPrefix(path, ancestor)
	return found && (rest == "" || strings.ContainsAny(rest[:1], ".[("))
}

// format returns the value of a leaf as it is compared and printed. Only strings are quoted, so the
// number 1 differs from the string "1".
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

// IsStatus reports whether a path is in the status of an object.
func IsStatus(path string) bool { return isBelow(path, ".status") }
