package wire

import (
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
