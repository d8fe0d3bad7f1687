package controller

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// PausedAnnotation is the key of the annotation that pauses the reconciles of an object, if its
// controller has opted in with manager.Controller.Pausable. The annotation's value is the reason
// for the pause, and is untrusted text.
const PausedAnnotation = "steadwatch.tejo.dev/paused"

// IsPaused reports whether o has the pause annotation with a value other than "" or "false". An
// object that is being deleted is never paused. Otherwise its finalizers would not be removed,
// which would block the deletion of its namespace.
func IsPaused(o metav1.Object) bool {
	reason := o.GetAnnotations()[PausedAnnotation]
	return reason != "" && reason != "false" && o.GetDeletionTimestamp() == nil
}
