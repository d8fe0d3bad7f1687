package child

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// checkControl returns nil if owner controls child or is allowed to adopt it. Otherwise it returns
// an error that explains why the Set must not write to child, such as AlreadyExists if another
// object controls child.
func (s *Set[T]) checkControl(ctx context.Context, child T, owner metav1.Object) error {
	resource, ref := s.cached.Resource().GroupResource(), metav1.GetControllerOfNoCopy(child)
	controlledBy := "nobody"
	switch {
	case metav1.IsControlledBy(child, owner):
		return nil
	case owner.GetDeletionTimestamp() != nil:
		return errOwnerDeleted
	case ref == nil && s.appliedForEarlierOwner(child, owner):
		// Check that the owner still exists. If a deleted owner adopted the orphan, the garbage
		// collector would delete the orphan.
		_, err := s.confirmOwner(ctx, owner)
		return err
	case ref != nil && ref.Kind == s.ownerKind.Kind && ref.Name == owner.GetName():
		return apierrors.NewConflict(resource, child.GetName(),
			fmt.Errorf("it belongs to an earlier %s %s and awaits garbage collection", ref.Kind, ref.Name))
	case ref != nil:
		controlledBy = ref.Kind + " " + ref.Name
	}
	err := apierrors.NewAlreadyExists(resource, child.GetName())
	err.ErrStatus.Message += fmt.Sprintf(", controlled by %s and not by %s %s. It may be in use, so it is left alone. %s",
		controlledBy, s.ownerKind.Kind, owner.GetName(), cmp.Or(s.AlreadyExistsAdvice, "Choose another name, or contact its maintainer."))
	return err
}

// appliedForEarlierOwner reports whether this Set last applied child before owner was created,
// which means that child belonged to an earlier owner. An orphan can be adopted only in this case.
//
// An orphan that was applied for owner itself must not be adopted. Either a user removed its owner
// reference on purpose, or owner was deleted with the Orphan propagation policy and the cache does
// not show the deletion yet.
func (s *Set[T]) appliedForEarlierOwner(child T, owner metav1.Object) bool {
	entries, created := child.GetManagedFields(), owner.GetCreationTimestamp()
	i := slices.IndexFunc(entries, s.isOurs)
	if i < 0 {
		return false
	}
	if entries[i].Time.Equal(&created) {
		// Timestamps have a resolution of one second, so equal timestamps do not show which came
		// first. Compare the UID of the owner instead.
		uid, _ := s.appliedFor(child)
		return uid != "" && uid != owner.GetUID()
	}
	return entries[i].Time.Before(&created)
}
