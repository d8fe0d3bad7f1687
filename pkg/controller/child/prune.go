package child

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// byController indexes children by the UID of their controller.
const byController = "child.controllerUID"

// controllerUID is the cache.IndexFunc of byController.
func controllerUID(child any) ([]string, error) {
	if ref := metav1.GetControllerOfNoCopy(child.(metav1.Object)); ref != nil {
		return []string{string(ref.UID)}, nil
	}
	return nil, nil
}

// List returns the cached children of owner in all watched namespaces, in no particular order. The
// result includes children that are being deleted. For an undecodable child, List returns the last
// good version, if there is one. After the informers have stopped, List returns their last
// contents.
//
// The first call adds an index to the informers, which takes about 300 bytes for each owner.
func (s *Set[T]) List(owner metav1.Object) (children []T) {
	indexer := s.cached.GetIndexer()
	s.addIndex.Do(func() {
		_ = indexer.AddIndexers(cache.Indexers{byController: controllerUID}) // fails if another Set has added it
	})
	indexed, _ := indexer.ByIndex(byController, string(owner.GetUID())) // fails only for an invalid request, which has no cache
	for _, o := range indexed {
		children = append(children, o.(T))
	}
	return children
}

// Prune deletes the children that List returns, except the children in keep. Prune deletes nothing
// if CheckOwner fails for a child that it would delete. It also deletes nothing while a child in
// keep is being deleted, and then returns the same error as Apply. Otherwise Prune continues after
// an error, and returns all errors.
//
// If a child in keep refers to another API version of owner, Prune updates that reference, as Apply
// does.
func (s *Set[T]) Prune(ctx context.Context, owner metav1.Object, keep ...T) error {
	var unwanted, outdated []T
	keepByName := make(map[cache.ObjectName]T, len(keep))
	for _, child := range keep {
		if err := s.checkNotTerminating(child); err != nil {
			return err
		}
		keepByName[cache.MetaObjectToName(child)] = child
	}
	for _, child := range s.List(owner) {
		kept, wanted := keepByName[cache.MetaObjectToName(child)]
		switch {
		case child.GetDeletionTimestamp() != nil && wanted && kept.GetUID() == child.GetUID(): // since the caller got it
			return s.checkNotTerminating(child)
		case child.GetDeletionTimestamp() != nil: // it is being deleted already
		case !wanted:
			unwanted = append(unwanted, child)
		case s.refersToOtherOwnerVersion(child) && s.refersToOtherOwnerVersion(kept): // the result of Apply can be newer than the cache
			outdated = append(outdated, child)
		}
	}
	for _, child := range unwanted {
		if err := s.CheckOwner(ctx, owner, child); err != nil {
			return err
		}
	}
	var errs []error
	for _, child := range unwanted {
		errs = append(errs, s.Delete(ctx, child))
	}
	for _, child := range outdated {
		errs = append(errs, s.updateOwnerVersion(ctx, owner, child))
	}
	return errors.Join(errs...)
}

// Delete deletes a child and, in the background, its dependents. It ignores NotFound, and returns a
// Conflict if the name now belongs to another object.
func (s *Set[T]) Delete(ctx context.Context, child T) error {
	err := s.client(child.GetNamespace()).Delete(ctx, child.GetName(), metav1.DeleteOptions{
		Preconditions:     metav1.NewUIDPreconditions(string(child.GetUID())),
		PropagationPolicy: new(metav1.DeletePropagationBackground), // a Job orphans its pods by default
	})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
