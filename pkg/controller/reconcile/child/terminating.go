package child

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
func (s *Set[T]) checkNotTerminating(child metav1.Object) error {
	if child.GetDeletionTimestamp() == nil {
		return nil
	}
	message := fmt.Sprintf("%v %q is being deleted, and cannot be created again until the deletion completes", s.resource, child.GetName())
	if finalizers := child.GetFinalizers(); len(finalizers) > 0 {
		message += ". The deletion is waiting for the finalizer " + strings.Join(finalizers, ", ")
	}
	return terminatingError{message}
}
