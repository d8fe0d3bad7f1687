// Package builtin distinguishes the kinds that are part of Kubernetes from custom resources.
package builtin

import (
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// kinds returns a scheme that contains only built-in kinds. client-go's scheme.Scheme cannot be
// used instead, because programs add their custom resources to it.
var kinds = sync.OnceValue(func() *runtime.Scheme {
	kinds := runtime.NewScheme()
	utilruntime.Must(scheme.AddToScheme(kinds))
	return kinds
})

// IsGroup reports whether the given API group is part of Kubernetes.
func IsGroup(group string) bool {
	return HasClient(group) || group == "apiextensions.k8s.io" || group == "apiregistration.k8s.io"
}

// HasClient reports whether client-go has a typed client for the given API group.
func HasClient(group string) bool {
	// The group of a custom resource must contain a dot.
	return !strings.Contains(group, ".") || kinds().IsGroupRegistered(group)
}

// KindOf returns the kind of o, if o has one of client-go's Go types or is an unstructured object
// of a built-in kind.
func KindOf(o runtime.Object) (_ schema.GroupVersionKind, isBuiltIn bool) {
	registered, _, err := kinds().ObjectKinds(o)
	if err != nil {
		return schema.GroupVersionKind{}, false
	}
	return registered[0], IsGroup(registered[0].Group)
}
