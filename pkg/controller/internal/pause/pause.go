// Package pause says whether an object is paused. The manager, its metrics and explain all ask here, so that they agree.
package pause

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Annotation pauses the reconciles of the object that has it. Its value is the reason for the pause, which is untrusted text.
const Annotation = "steadwatch.tejo.dev/paused"

// IsPaused reports whether o has the Annotation with a value other than "" and "false". An object that is being deleted is
// never paused, because its finalizers would hold up the deletion of its namespace.
func IsPaused(o metav1.Object) bool {
	reason := o.GetAnnotations()[Annotation]
	return reason != "" && reason != "false" && o.GetDeletionTimestamp() == nil
}
