package conversion

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// lenient accepts all that the API server can store. It also saves the search for duplicate names.
var lenient = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// value is a JSON value that keeps its bytes until a move has to look inside. Exactly one of raw,
// members and items is set. A nil *value stands for a missing or null value.
type value struct {
	raw     jsontext.Value
	members map[string]*value
	items   []*value

	isRestored bool // true if the value was taken out of a misfit
}

func (v *value) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	raw, err := decoder.ReadValue()
	v.raw = raw.Clone()
	return err
}

func (v *value) MarshalJSONTo(encoder *jsontext.Encoder) error {
	switch {
	case v.members != nil:
		return json.MarshalEncode(encoder, v.members)
	case v.items != nil:
		return json.MarshalEncode(encoder, v.items)
	}
	return encoder.WriteValue(v.raw)
}

// asObject returns the members of v, which the caller can modify. It returns nil if v is not an
// object.
func (v *value) asObject() map[string]*value {
	if v == nil {
		return nil
	}
	if v.raw.Kind() == '{' && json.Unmarshal(v.raw, &v.members, lenient) == nil {
		v.raw = nil
	}
	return v.members
}

// asList returns the items of v, or nil if v is not a list.
func (v *value) asList() []*value {
	if v == nil {
		return nil
	}
	if v.raw.Kind() == '[' && json.Unmarshal(v.raw, &v.items, lenient) == nil {
		v.raw = nil
	}
	return v.items
}

// isEmpty reports whether v is an object that contains nothing but empty objects.
func (v *value) isEmpty() bool {
	if v == nil {
		return false
	}
	for _, member := range v.members {
		if !member.isEmpty() {
			return false
		}
	}
	return v.members != nil || hasOnlyObjects(v.raw)
}

// hasOnlyObjects reports whether raw and all values in it are objects. It reads raw once, whereas
// asObject would read a nested value again for each of its parents.
func hasOnlyObjects(raw jsontext.Value) bool {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(raw), lenient)
	for isValue := true; isValue || decoder.StackDepth() > 0; {
		token, err := decoder.ReadToken()
		if err != nil || (isValue && token.Kind() != '{') {
			return false
		}
		isValue = token.Kind() == '"' // a value follows each name
	}
	return true
}

// encode returns v as JSON. It cannot fail, because every raw value has been validated.
func (v *value) encode() []byte {
	text, _ := json.Marshal(v, lenient)
	return text
}
