package informer

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Object is the interface that every Kubernetes API object implements.
type Object interface {
	metav1.Object
	runtime.Object
}

// Type is the constraint for an informer's object type. It is satisfied by a pointer to an API
// type, such as *corev1.Service. The type does not need to be registered in a scheme. Use
// *metav1.PartialObjectMetadata to make the API server send only metadata. Use
// *unstructured.Unstructured for a kind that has no Go type. A type that embeds Unstructured works
// only for a custom resource, because the items in a list of a built-in kind have no kind.
//
// If the type is registered in client-go's scheme (k8s.io/client-go/kubernetes/scheme), an informer
// refuses a resource that serves another kind. The constructor returns that error if the scheme
// knows the resource too. Otherwise each list fails with the error, and the informer never syncs.
// Add your own API types to that scheme at the start of main, so that they are checked too.
//
// Two rare Go types decode differently than in client-go. If a string looks like a huge Quantity,
// such as "e1000", the informer first decodes a copy of the object that has "f1000" instead. A type
// that validates its text must accept both strings. A field of a named empty interface, such as
// "type value any", gets integers as float64.
//
// As in client-go, a cached PartialObjectMetadata does not carry the kind of the object that it
// describes. An EventRecorder therefore drops Events about it. To record an Event, copy the object
// and set APIVersion and Kind on the copy.
type Type interface {
	comparable
	Object
}

// StripManagedFields removes managedFields from an object, for use as Options.Transform. The
// managed fields often make up a third of an object's size. It is safe to pass a stripped object to
// Update, because the API server keeps the existing managedFields if a request contains none.
func StripManagedFields(o Object) {
	o.SetManagedFields(nil)
}

// Identity returns only the metadata that identifies one version of an object: the namespace, name,
// UID, resourceVersion, generation and deletionTimestamp. Use it in an Options.Transform that keeps
// only selected fields. Other metadata, such as annotations, can be very large.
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
