package wire

import (
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"errors"
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clientgo "sigs.k8s.io/json"
)

// clientGoOptions configures encoding/json/v2 to decode in the same way as client-go. json/v2 is
// used because it is twice as fast, and its errors name the invalid field.
var clientGoOptions = json.JoinOptions(
	jsonv1.DefaultOptionsV1(),
	jsonv1.ReportErrorsWithLegacySemantics(false),
	json.MatchCaseInsensitiveNames(false),
	json.WithUnmarshalers(json.UnmarshalFunc(preserveInts)),
)

// preserveInts decodes a field of type any by calling client-go's decoder. That decoder turns an
// integer into an int64, whereas json/v2 would produce a float64.
func preserveInts(raw []byte, v *any) error {
	return clientgo.UnmarshalCaseSensitivePreserveInts(raw, v)
}

func (jsonEncoding) unmarshal(raw []byte, into runtime.Object) error {
	if u, ok := into.(*unstructured.Unstructured); ok {
		return clientgo.UnmarshalCaseSensitivePreserveInts(raw, &u.Object)
	}
	// Decode a masked copy first. That fails immediately if a Quantity contains a huge number,
	// which would take hours to parse.
	if masked := maskHugeNumbers(raw); masked != nil {
		if err := unmarshalTyped(masked, into); err != nil {
			return err
		}
		reset(into)
	}
	return unmarshalTyped(raw, into)
}

func (e jsonEncoding) toProtobuf(raw []byte, empty runtime.Object) ([]byte, error) {
	whole := empty.DeepCopyObject()
	if err := e.unmarshal(raw, whole); err != nil {
		return nil, err
	}
	return whole.(protobufMessage).Marshal()
}

// unmarshalTyped decodes JSON into a typed object with json/v2. If that fails, it tries again with
// client-go's decoder, which accepts some struct tags that json/v2 rejects. It uses only
// client-go's decoder for a type that json/v2 could decode differently.
func unmarshalTyped(raw []byte, into any) error {
	if !decodesAlike(reflect.TypeOf(into)) {
		if err := clientgo.UnmarshalCaseSensitivePreserveInts(raw, into); err != nil {
			// Keep only the message. An UnmarshalJSON method can return an error of json/v2, whose
			// pointer is relative to that method's value, and so names a wrong field of the object.
			return errors.New(err.Error())
		}
		return nil
	}
	err := json.Unmarshal(raw, into, clientGoOptions)
	if err == nil {
		return nil
	}
	reset(into)
	clientGoErr := clientgo.UnmarshalCaseSensitivePreserveInts(raw, into)
	if clientGoErr == nil || isStructTagError(err) {
		return clientGoErr
	}
	return err // unlike clientGoErr, this error names the invalid field
}

// reset empties o, so that o can be decoded again. An embedded pointer that is not nil then points
// to a new, empty value, because the methods of o can depend on that pointer.
func reset(o any) {
	object := reflect.ValueOf(o).Elem()
	empty := reflect.New(object.Type()).Elem()
	for field, value := range object.Fields() {
		if field.Anonymous && value.Kind() == reflect.Pointer && value.CanSet() && !value.IsNil() {
			empty.FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		}
	}
	object.Set(empty)
}

// isStructTagError reports whether err says that json/v2 could not decode a JSON object into a
// struct at all. Such an error is caused by the struct tags of the Go type, not by the data.
func isStructTagError(err error) bool {
	semantic, ok := errors.AsType[*json.SemanticError](err)
	return ok && semantic.JSONKind == '{' && semantic.GoType != nil && semantic.GoType.Kind() == reflect.Struct
}
