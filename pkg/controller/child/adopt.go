package child

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// checkControl returns nil if owner controls child or may adopt it.
func (s *Set[T]) checkControl(ctx context.Context, child T, owner metav1.Object) error {
	resource, ref := s.cached.Resource().GroupResource(), metav1.GetControllerOfNoCopy(child)
	controlledBy := "nobody"
	switch {
	case metav1.IsControlledBy(child, owner):
		return nil
	case owner.GetDeletionTimestamp() != nil:
		return errOwnerDeleted
	case ref == nil && s.appliedForEarlierOwner(child, owner):
		_, err := s.confirmOwner(ctx, owner) // the garbage collector would delete what an owner that is gone adopts
		return err
	case ref != nil && ref.Kind == s.ownerKind.Kind && ref.Name == owner.GetName():
		return apierrors.NewConflict(resource, child.GetName(),
			fmt.Errorf("it belongs to an earlier %s %s and awaits garbage collection", ref.Kind, ref.Name))
	case ref != nil:
		controlledBy = ref.Kind + " " + ref.Name
	}
	err := apierrors.NewAlreadyExists(resource, child.GetName())
	err.ErrStatus.Message += fmt.Sprintf(", controlled by %s and not by %s %s. It may be in use, so it is left alone. %s",
		controlledBy, s.ownerKind.Kind, owner.GetName(), cmp.Or(s.AlreadyExistsAdvice, "Choose another name, or ask whoever runs it."))
	return err
}

// appliedForEarlierOwner reports whether this Set has last applied child before owner existed. Only such an orphan may be
// adopted. One that owner itself has lost was released on purpose, or by an orphaning deletion that the cache does not
// show yet.
func (s *Set[T]) appliedForEarlierOwner(child T, owner metav1.Object) bool {
	entries, created := child.GetManagedFields(), owner.GetCreationTimestamp()
	i := slices.IndexFunc(entries, s.isOurs)
	if i < 0 {
		return false
	}
	if entries[i].Time.Equal(&created) { // timestamps are whole seconds, so they do not tell which came first
		uid, _ := s.appliedFor(child)
		return uid != "" && uid != owner.GetUID()
	}
	return entries[i].Time.Before(&created)
}
