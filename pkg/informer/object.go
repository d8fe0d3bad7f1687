package informer

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Object is what every API type implements.
type Object interface {
	metav1.Object
	runtime.Object
}

// Type is a pointer to an API type, such as *corev1.Service. It need not be registered in a scheme. With
// *metav1.PartialObjectMetadata the API server sends only metadata, and *unstructured.Unstructured serves kinds that
// have no Go type.
//
// As in client-go, a cached PartialObjectMetadata does not have the kind of its object, so an EventRecorder drops an Event about
// it. Record the Event on a copy whose APIVersion and Kind you have set.
type Type interface {
	comparable
	Object
}

// StripManagedFields is a Transform that drops managedFields, which are often a third of an object. Update stays
// safe, because the API server keeps its managedFields if a request has none.
func StripManagedFields(o Object) {
	o.SetManagedFields(nil)
}

// Identity returns the metadata that identifies one version of an object, for a Transform that lists what to keep.
// Other metadata can be as large as the object's author likes.
func Identity(o metav1.Object) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:         o.GetNamespace(),
		Name:              o.GetName(),
		UID:               o.GetUID(),
		ResourceVersion:   o.GetResourceVersion(),
		Generation:        o.GetGeneration(),
		DeletionTimestamp: o.GetDeletionTimestamp(),
	}
}
