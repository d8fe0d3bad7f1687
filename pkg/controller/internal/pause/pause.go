// Package pause determines whether the reconciles of an object are paused by an annotation. The
// manager, its metrics and package explain all use this package, so that they apply the same rule.
package pause

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Annotation is the key of the annotation that pauses the reconciles of an object. The annotation's
// value is the reason for the pause, and is untrusted text.
const Annotation = "steadwatch.tejo.dev/paused"

// IsPaused reports whether o has the pause annotation with a value other than "" or "false". An
// object that is being deleted is never paused. Otherwise its finalizers would not be removed,
// which would block the deletion of its namespace.
func IsPaused(o metav1.Object) bool {
	reason := o.GetAnnotations()[Annotation]
	return reason != "" && reason != "false" && o.GetDeletionTimestamp() == nil
}
