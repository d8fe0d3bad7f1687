package wire

import (
	"encoding"
	"encoding/json/v2"
	"reflect"
	"regexp"
	"sync"
)

// alikeTypes caches the results of decodesAlike, by reflect.Type.
var alikeTypes sync.Map

// decodesAlike reports whether t uses only features that have the same meaning for json/v2 and for
// client-go's decoder. json/v2 cannot be configured to ignore the other features.
func decodesAlike(t reflect.Type) bool {
	isAlike, isKnown := alikeTypes.Load(t)
	if !isKnown {
		isAlike = usesCommonFeatures(t, map[reflect.Type]bool{})
		alikeTypes.Store(t, isAlike)
	}
	return isAlike.(bool)
}

// usesCommonFeatures implements decodesAlike. It adds each type that it visits to seen.
func usesCommonFeatures(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return true
	}
	seen[t] = true
	switch pointer := reflect.PointerTo(t); {
	case pointer.Implements(reflect.TypeFor[json.UnmarshalerFrom]()):
		return false
	case pointer.Implements(reflect.TypeFor[json.Unmarshaler]()), pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return t.Name() != "" // client-go ignores the promoted methods of an unnamed struct
	}
	switch t.Kind() {
	case reflect.Interface:
		return t == reflect.TypeFor[any]() // preserveInts applies to no other interface
	case reflect.Map:
		return t.Key().Kind() == reflect.String && usesCommonFeatures(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return usesCommonFeatures(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			isIgnored := f.Tag.Get("json") == "-" || (!f.IsExported() && !f.Anonymous)
			if !isIgnored && (!hasCommonTag(f) || !usesCommonFeatures(f.Type, seen)) {
				return false
			}
		}
	}
	return true
}

var (
	// plainTag matches a name that both decoders accept, with options that have no value.
	plainTag = regexp.MustCompile(`^[\w$@:./-]*(,\w+)*$`)
	// differingOption matches the options without a value on which the decoders disagree. For the
	// option string, they accept different numbers.
	differingOption = regexp.MustCompile(`,(embed|string)\b`)
)

func hasCommonTag(f reflect.StructField) bool {
	tag := f.Tag.Get("json")
	// Both decoders inline an embedded struct, with or without the option embed.
	isEmbeddedStruct := f.Anonymous && f.Type.Kind() == reflect.Struct
	return (plainTag.MatchString(tag) && !differingOption.MatchString(tag)) || (isEmbeddedStruct && tag == ",embed")
}
