package child

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// terminatingError reports that a child is being deleted, and that the owner must wait until the
// deletion completes. The child's delete event then enqueues the owner.
type terminatingError struct{ message string }

func (e terminatingError) Error() string { return e.message }

// State returns the Waiting state that status.FromError reports for this error.
func (e terminatingError) State() status.State { return status.Waiting("ChildTerminating", e.message) }

// checkNotTerminating returns a terminatingError if child is being deleted. Such a child can
// disappear at any moment, so the caller must not rely on it.
func (s *Set[T]) checkNotTerminating(child T) error {
	if child.GetDeletionTimestamp() == nil {
		return nil
	}
	message := fmt.Sprintf("%v %q is being deleted, and cannot be created again until the deletion completes", s.resource, child.GetName())
	var namespace corev1.Namespace
	if s.resource == corev1.Resource("namespaces") {
		// child can be typed or unstructured. This cannot fail, because it is a stored Namespace.
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(contentOf(child), &namespace)
	}
	finalizers := slices.Clone(child.GetFinalizers())
	for _, finalizer := range namespace.Spec.Finalizers {
		finalizers = append(finalizers, string(finalizer))
	}
	if len(finalizers) > 0 {
		message += ". The deletion is waiting for the finalizer " + strings.Join(finalizers, ", ")
	}
	// The conditions of a Namespace name the objects that remain in it, and their finalizers.
	for _, condition := range namespace.Status.Conditions {
		if condition.Status == corev1.ConditionTrue {
			message += ". " + condition.Message
		}
	}
	return terminatingError{message}
}
