// Package pause determines whether the reconciles of an object are paused by an annotation. The
// manager, its metrics and package explain all use this package, so that they apply the same rule.
// The annotation counts only for a controller that has opted in with manager.Pausable.
package pause

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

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

type enabledKey struct{}

// Enable returns the context for a reconcile of a controller that can be paused.
func Enable(ctx context.Context) context.Context { return context.WithValue(ctx, enabledKey{}, true) }

// IsEnabled reports whether ctx belongs to a reconcile of a controller that can be paused.
func IsEnabled(ctx context.Context) bool { return ctx.Value(enabledKey{}) != nil }
