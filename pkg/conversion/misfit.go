package conversion

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strings"
)

// misfit holds a stored value that has no place in the other version. An earlier schema can have
// stored a scalar or a list where a move expects a parent object. The misfit then takes the place
// of the moved field, and the opposite move restores the stored value.
//
// A misfit is encoded as [["not an object: spec.container", "\"stored value\"", 0]]. The API server
// prunes nothing from such a list, but no typed schema accepts it in a write, and no typed Go field
// decodes it. The object therefore stays undecodable in every version until the field is written.
// In an annotation, the value would be hidden from a controller, which would act on the rest.
type misfit struct {
	parent string // the path at which the value was stored
	stored *value
	// moved is the value of the moved field, if the misfit has kept that value from its place. It
	// follows the stored value in the encoding.
	moved *value
}

const misfitPrefix = "not an object: "

func (m misfit) encode() *value {
	parts := []any{misfitPrefix + m.parent, string(m.stored.encode())}
	if m.moved != nil {
		parts = append(parts, string(m.moved.encode()))
	}
	raw, _ := json.Marshal([][]any{append(parts, 0)}, lenient) // strings and numbers cannot fail
	return &value{raw: raw}
}

// misfitAt decodes v, if v is a misfit for the given parent of f. Users can write anything to a
// field without a type, so an invalid misfit counts as an ordinary value.
func misfitAt(f field, depth int, v *value) (misfit, bool) {
	if v == nil || !bytes.HasPrefix(v.raw, []byte(`[["`+misfitPrefix)) {
		return misfit{}, false
	}
	var outer [1][]any
	if json.Unmarshal(v.raw, &outer, lenient) != nil || len(outer[0]) < 3 || outer[0][0] != misfitPrefix+f.upTo(depth) {
		return misfit{}, false
	}
	parts := outer[0]
	m := misfit{parent: f.upTo(depth), stored: parseQuoted(parts[1]), moved: parseQuoted(parts[2])}
	endsWithNumber := parts[len(parts)-1] == 0.0
	if !endsWithNumber || m.stored == nil || m.stored.raw.Kind() == '{' {
		return misfit{}, false
	}
	m.stored.isRestored = true
	return m, true
}

// parseQuoted returns the JSON value that a string holds, or nil if part is no such string.
func parseQuoted(part any) *value {
	text, _ := part.(string)
	raw := jsontext.Value(limitDepth([]byte(strings.TrimSpace(text))))
	// Like the API server, this rejects a number that is too large.
	if json.Unmarshal(raw, new(any)) != nil {
		return nil
	}
	return &value{raw: raw}
}
