package child

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// terminatingError says that the owner has to wait until a child that is being deleted is gone. That deletion is an event, which
// enqueues the owner.
type terminatingError struct{ message string }

func (e terminatingError) Error() string { return e.message }

// State is for status.FromError.
func (e terminatingError) State() status.State { return status.Waiting("ChildTerminating", e.message) }

// checkNotTerminating fails for a child that is being deleted. It may go at any moment, so nothing can rely on it.
func (s *Set[T]) checkNotTerminating(child metav1.Object) error {
	if child.GetDeletionTimestamp() == nil {
		return nil
	}
	message := fmt.Sprintf("%v %q is being deleted, and can be created again only once it is gone", s.cached, child.GetName())
	if finalizers := child.GetFinalizers(); len(finalizers) > 0 {
		message += ". It waits for the finalizer " + strings.Join(finalizers, ", ")
	}
	return terminatingError{message}
}
