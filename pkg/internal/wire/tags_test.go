package wire

import (
	"encoding/json/v2"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// objectWithSpec is an object whose spec has the type T.
type objectWithSpec[T any] struct {
	metav1.TypeMeta
	Size int `json:"size"`
	Spec T   `json:"spec"`
}

func (o *objectWithSpec[T]) DeepCopyObject() runtime.Object { return new(*o) }

func TestFailureNamesTheFieldDespiteTagsThatBothDecodersReadAlike(t *testing.T) {
	type withOption struct {
		Name string `json:"name,required"` //nolint:staticcheck // the unknown option is the input
	}
	type withSigns struct {
		Type string `json:"@type"`
		Role string `json:"aws:role,omitempty"`
	}
	for _, o := range []runtime.Object{&objectWithSpec[withOption]{}, &objectWithSpec[withSigns]{}} {
		failure := decode(`{"metadata":{"name":"w"},"spec":{},"size":"large"}`, o)
		if failure == nil || failure.Field != "/size" {
			t.Errorf("%T: got the failure %+v, want one for the field /size", o, failure)
		}
	}
}

// limits decodes itself with json/v2, so the pointer in its error is relative to its own value.
type limits struct {
	Size int `json:"size"`
}

func (l *limits) UnmarshalJSON(data []byte) error {
	type plain limits
	return json.Unmarshal(data, (*plain)(l))
}

// The repair command would otherwise overwrite /size, which is valid.
func TestFailureNamesNoFieldThatIsRelativeToAnUnmarshaler(t *testing.T) {
	type spec struct {
		ID     int64  `json:"id,string"`
		Limits limits `json:"limits"`
	}
	failure := decode(`{"metadata":{"name":"w"},"size":1,"spec":{"limits":{"size":"large"}}}`, &objectWithSpec[spec]{})
	if failure == nil {
		t.Fatal("got no error, want a Failure")
	}
	if failure.Field != "" && failure.Field != "/spec/limits/size" {
		t.Errorf("got the field %s with the value %s, want /spec/limits/size or no field", failure.Field, failure.Value)
	}
	if !strings.Contains(failure.Reason, "int") {
		t.Errorf("got the reason %q, want one that names the expected type", failure.Reason)
	}
}
