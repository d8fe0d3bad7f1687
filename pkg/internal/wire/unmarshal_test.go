package wire

import (
	"reflect"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	clientgo "sigs.k8s.io/json"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

type Widget = testapi.Widget

func widget(spec string) string {
	return `{"metadata":{"name":"w","uid":"u","resourceVersion":"7"},"spec":` + spec + `}`
}

// decode decodes JSON into o, and returns nil or the Failure.
func decode(data string, o runtime.Object) *Failure {
	raw := Raw{Encoding: jsonEncoding{}, Data: []byte(data)}
	if err := raw.Unmarshal(o); err != nil {
		return new(raw.Describe(err))
	}
	return nil
}

// client-go accepts a struct tag that encoding/json/v2 rejects.
func TestUnmarshalAcceptsOddStructTag(t *testing.T) {
	var o struct {
		Widget `json:",inline"`
		More   struct {
			testapi.Inline `json:",inline,omitempty"`
		} `json:"more"`
	}
	if err := decode(`{"more":{"deep":"x"}}`, &o); err != nil || o.More.Deep != "x" {
		t.Errorf("valid input: got %q and the error %v, want x", o.More.Deep, err)
	}
	const want = "json: cannot unmarshal number"
	if err := decode(`{"more":{"deep":1}}`, &o); err == nil || !strings.HasPrefix(err.Reason, want) {
		t.Errorf("invalid input: got the error %v, want one that starts with %q", err, want)
	}
}

func TestEdgeCasesAgreeWithClientGo(t *testing.T) {
	// The values to try for each field of the spec, valid or not.
	values := map[string][]string{
		"timeout":  {`"5s"`, `null`, `""`, `"360d"`, `5`},
		"every":    {`"1h"`, `null`},
		"since":    {`"2024-01-01T00:00:00Z"`, `null`, `""`},
		"micro":    {`"2024-01-01T00:00:00.000001Z"`},
		"port":     {`80`, `"http"`, `1.5`, `null`, `99999999999`},
		"cpu":      {`"100m"`, `1`, `1.5`, `null`, `""`, `true`},
		"raw":      {`{"a":1,"b":[1.5,{"c":null}]}`, `null`, `5`, `[]`},
		"replicas": {`1`, `1.0`, `1e3`, `2147483648`, `"1"`, `null`},
		"big":      {`9007199254740993`, `9223372036854775808`},
		"float":    {`1`, `"1"`, `1e400`},
		"bytes":    {`"aGk="`, `"aGk"`, `"a\nGk="`, `"aG k="`, `"%%"`, `null`, `[1,2]`, `""`},
		"names":    {`["a"]`, `[null]`, `"a"`, `null`, `[]`, `[1]`},
		"labels":   {`{"a":"b"}`, `{"a":null}`, `{"a":1}`, `[]`, `{}`, `{"a":"b","a":"c"}`},
		"nested":   {`[{"names":["x"]},null]`, `{}`},
		"deep":     {`"d"`, `"\ud800"`, "\"\xff\"", `"\u0000"`},
		"on":       {`"true"`, `true`, `null`},
		"selector": {`{"matchLabels":{"a":"b"}}`, `{"matchLabels":[]}`},
		"values": {
			`{"a":1,"b":1.5,"c":9007199254740993,"d":[1,2,{"e":3}],"f":"x","g":null,"h":true}`,
			`{"i":1e3,"j":1.0,"k":-0,"l":99999999999999999999}`,
			`{"\ud800":"\udc00"}`, `null`, `[]`,
		},
		// Names are case-sensitive, so all of these are unknown.
		"Deep":    {`"d"`},
		"NAMES":   {`["x"]`},
		"unknown": {`1`},
	}
	specs := []string{
		`{}`, `null`, `[]`, `"x"`, `1`,
		`{"names":["a"],"names":["b"]}`,
		`{"labels":{"a":"b"},"labels":{"c":"d"}}`,
	}
	for field := range values {
		for _, value := range values[field] {
			specs = append(specs, `{"`+field+`":`+value+`}`)
		}
	}

	for _, spec := range specs {
		t.Run(spec, func(t *testing.T) {
			data := widget(spec)
			got, want := &Widget{}, &Widget{}
			err := decode(data, got)
			wantErr := clientgo.UnmarshalCaseSensitivePreserveInts([]byte(data), want)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("got the error %v, want %v as from client-go", err, wantErr)
			}
			if err == nil {
				if !reflect.DeepEqual(got, want) {
					t.Errorf("got %#v, want %#v as from client-go", got, want)
				}
				return
			}
			if err.Name != "w" || err.UID != "u" || err.ResourceVersion != "7" {
				t.Errorf("got the name %q, UID %q and version %q in the error, want w, u and 7",
					err.Name, err.UID, err.ResourceVersion)
			}
			if err.Field == "" || err.Reason == "" {
				t.Errorf("got the field %q and the reason %q, want both set", err.Field, err.Reason)
			}
			if err.Value == "" || !strings.Contains(spec, err.Value) {
				t.Errorf("got the invalid value %q, want a part of the spec", err.Value)
			}
		})
	}
}

// opaqueWidget hides its fields from the decoder.
type opaqueWidget struct{ Widget }

func (o *opaqueWidget) UnmarshalJSON(data []byte) error {
	return clientgo.UnmarshalCaseSensitivePreserveInts(data, &o.Widget)
}

// Parsing most of these would take hours.
func TestHugeQuantityFailsAtOnce(t *testing.T) {
	for name, c := range map[string]struct{ spec, wantField string }{
		"negative exponent":           {`{"cpu":"1e-999999999"}`, "/spec/cpu"},
		"spaces, signs and zeros":     {`{"cpu":" -1.5E-0999999999 "}`, "/spec/cpu"},
		"positive exponent":           {`{"cpu":"12345678901234567890e999999999"}`, "/spec/cpu"},
		"a million digits":            {`{"cpu":"` + strings.Repeat("9", 1<<20) + `Ki"}`, "/spec/cpu"},
		"after another invalid field": {`{"big":"x","cpu":"1e-999999999"}`, "/spec/big"},
		"after an escaped quote":      {`{"deep":"\"","nested":[{"cpu":"1e-999999999"}]}`, "/spec/nested/0/cpu"},
	} {
		t.Run(name, func(t *testing.T) {
			data := widget(c.spec)
			if decode(data, &opaqueWidget{}) == nil {
				t.Error("got no error for a type with its own UnmarshalJSON, want a Failure")
			}
			err := decode(data, &Widget{})
			if err == nil {
				t.Fatal("got no error, want a Failure")
			}
			if err.Field != c.wantField {
				t.Errorf("got the field %q, want %q", err.Field, c.wantField)
			}
			if got := len(err.Value + err.Reason); got > 2*maxTextLength {
				t.Errorf("got an error of %d bytes, want at most %d", got, 2*maxTextLength)
			}
		})
	}
}

// A string that looks like a huge number can be a Git commit hash.
func TestHugeNumberOutsideAQuantityDecodes(t *testing.T) {
	data := widget(`{"cpu":"1e9","deep":"1e234567","bytes":"1e234567"}`)
	plain, opaque := &Widget{}, &opaqueWidget{}
	if err := decode(data, plain); err != nil || plain.Spec.Deep != "1e234567" {
		t.Errorf("got %q and the error %v, want 1e234567", plain.Spec.Deep, err)
	}
	if err := decode(data, opaque); err != nil || opaque.Spec.Deep != "1e234567" {
		t.Errorf("with its own UnmarshalJSON: got %q and the error %v, want 1e234567", opaque.Spec.Deep, err)
	}
}
