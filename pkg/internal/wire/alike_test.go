package wire

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"reflect"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgo "sigs.k8s.io/json"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// streamed implements UnmarshalJSONFrom, which json/v2 calls and client-go's decoder ignores.
type streamed string

func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	*s = "from json/v2"
	return d.SkipValue()
}

// twoMethods has one method for each decoder.
type twoMethods struct{ streamed }

func (m *twoMethods) UnmarshalJSON([]byte) error {
	m.streamed = "from client-go"
	return nil
}

type namedAny any

func TestGoTypesAgreeWithClientGo(t *testing.T) {
	tags := []string{
		"a", "a,omitempty,omitzero", "a,string", "a,case:ignore", "a,case:strict", "a,format:base64", "a,format:units", "'a'", "a€", "a'b",
		",embed", "a,embed", ",inline", ",unknown", "-", "-,", "",
	}
	types := []reflect.Type{
		reflect.TypeFor[string](), reflect.TypeFor[int](), reflect.TypeFor[*int](), reflect.TypeFor[float64](), reflect.TypeFor[bool](),
		reflect.TypeFor[[]byte](), reflect.TypeFor[[]int](), reflect.TypeFor[[1]int](), reflect.TypeFor[any](), reflect.TypeFor[namedAny](),
		reflect.TypeFor[map[string]any](), reflect.TypeFor[map[int]int](), reflect.TypeFor[map[float64]int](),
		reflect.TypeFor[testapi.Inline](), reflect.TypeFor[*testapi.Inline](),
		reflect.TypeFor[jsontext.Value](), reflect.TypeFor[jsonv1.Number](), reflect.TypeFor[time.Duration](), reflect.TypeFor[time.Time](),
		reflect.TypeFor[streamed](), reflect.TypeFor[[]*streamed](), reflect.TypeFor[map[string]streamed](), reflect.TypeFor[twoMethods](),
		reflect.TypeFor[metav1.Duration](), reflect.TypeFor[struct{ metav1.Duration }](),
	}
	values := []string{
		`null`, `1`, `true`, `"1"`, `"+1"`, `"0x1"`, `"true"`, `"null"`, `"\"x\""`, `"1s"`, `"aGk="`, `"2024-01-01T00:00:00Z"`,
		`[1]`, `["1"]`, `{"1":1}`, `{"deep":"x"}`,
	}
	for _, tag := range tags {
		for _, fieldType := range types {
			field := reflect.StructField{Name: "F", Type: fieldType, Tag: reflect.StructTag(fmt.Sprintf("json:%q", tag))}
			objectType := reflect.StructOf([]reflect.StructField{field})
		inputs:
			for _, name := range []string{"a", "A", "a€", "F", "deep", "-"} {
				for _, value := range values {
					data := fmt.Appendf(nil, "{%q:%s}", name, value)
					got, want := reflect.New(objectType).Interface(), reflect.New(objectType).Interface()
					err, wantErr := unmarshalTyped(data, got), clientgo.UnmarshalCaseSensitivePreserveInts(data, want)
					if (err == nil) != (wantErr == nil) || (err == nil && !reflect.DeepEqual(got, want)) {
						t.Errorf("%s into %v: got %+v and the error %v, want %+v and %v", data, objectType, got, err, want, wantErr)
						break inputs
					}
				}
			}
		}
	}
}

// client-go's decoder would take twice as long, and would not name the invalid field.
func TestOrdinaryTypesAreDecodedByJSONv2(t *testing.T) {
	type embedding struct {
		metav1.TypeMeta `json:",embed"`
		Ignored         streamed `json:"-"`
		_               streamed
	}
	for _, objectType := range append(objectTypes(), reflect.TypeFor[Widget](), reflect.TypeFor[embedding]()) {
		if !decodesAlike(objectType) {
			t.Errorf("got client-go's decoder for %v, want json/v2", objectType)
		}
	}
}
