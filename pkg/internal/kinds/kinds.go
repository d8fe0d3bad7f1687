// Package kinds looks up the kind of a Go type in client-go's scheme.
package kinds

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// Of returns the kinds under which a struct type is registered in client-go's scheme. It returns
// nil if the type is not registered. It also returns nil for unstructured and metadata-only types,
// because they can hold an object of any kind.
func Of(objectType reflect.Type) []schema.GroupVersionKind {
	example := reflect.New(objectType).Interface().(runtime.Object)
	switch example.(type) {
	case runtime.Unstructured, *metav1.PartialObjectMetadata:
		return nil
	}
	registered, _, _ := scheme.Scheme.ObjectKinds(example) // fails if the type is not registered
	return registered
}
