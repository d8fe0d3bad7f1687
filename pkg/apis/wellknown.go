// Package apis defines the label and the annotation with which users control an object of any kind.
// Its subdirectories define the kinds WebApp and ApplicationRoute.
package apis

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ShardLabel is the key of the label that assigns an object to a shard. The object is handled by
// the process whose --shard flag equals the value of the label.
const ShardLabel = "steadwatch.tejo.dev/shard"

// PausedAnnotation is the key of the annotation that pauses the reconciles of an object, if its
// controller has opted in with runner.Controller.Pausable. The annotation's value is the reason
// for the pause, and is untrusted text.
const PausedAnnotation = "steadwatch.tejo.dev/paused"

// IsPaused reports whether o has the pause annotation with a value other than "" or "false". An
// object that is being deleted is never paused. Otherwise its finalizers would not be removed,
// which would block the deletion of its namespace.
func IsPaused(o metav1.Object) bool {
	reason := o.GetAnnotations()[PausedAnnotation]
	return reason != "" && reason != "false" && o.GetDeletionTimestamp() == nil
}
