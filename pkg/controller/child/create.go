package child

import (
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// errOwnerDeleted is returned instead of creating or adopting a child for an owner that is being
// deleted. It is a terminal error, so Reconcile can return it without being requeued.
var errOwnerDeleted = controller.TerminalError(errors.New("the owner is being deleted"))

// Create creates a copy of child with an owner reference and the owner's shard label. The namespace
// defaults to the owner's. Create returns a terminal error if owner is being deleted, or
// ErrOwnerStale if only the API server shows the deletion.
//
// If the clientset was built from Factory.ClientConfig, List returns the child at once, even if the
// watch is late. The exception is a child with metadata.generateName whose response is lost. Where
// a duplicate does harm, derive the name from the purpose of the child, and ignore AlreadyExists.
func (s *Set[T]) Create(ctx context.Context, owner metav1.Object, child T) (none T, _ error) {
	child, err := copyOf(child)
	if err != nil {
		return none, err
	}
	if err := s.setNamespace(child, owner); err != nil {
		return none, err
	}
	s.setOwner(child, owner)
	return s.create(ctx, owner, func() (T, error) {
		return s.client(child.GetNamespace()).Create(ctx, child, metav1.CreateOptions{FieldManager: s.fieldManager})
	})
}

// copyOf returns a deep copy of child, which is normalized if it is unstructured.
func copyOf[T informer.Type](child T) (none T, _ error) {
	rendered, isUnstructured := any(child).(*unstructured.Unstructured)
	if !isUnstructured {
		return child.DeepCopyObject().(T), nil
	}
	normalized, _, err := normalize(rendered.Object)
	if err != nil {
		return none, err
	}
	return any(normalized).(T), nil
}

// create calls send, which creates a child. If a child that this Set has created for owner has been
// deleted, create confirms the owner first, because the garbage collector may have deleted the
// child and would delete each replacement too. If the owner cannot be read, create calls send
// anyway: a missing child does more harm than a child that is collected again.
func (s *Set[T]) create(ctx context.Context, owner metav1.Object, send func() (T, error)) (none T, _ error) {
	if owner.GetDeletionTimestamp() != nil {
		return none, errOwnerDeleted
	}
	if slices.ContainsFunc(s.created.list(owner.GetUID()), s.isDeleted) {
		_, err := s.confirmOwner(ctx, owner)
		if errors.Is(err, ErrOwnerStale) {
			return none, err
		}
		if err != nil {
			klog.FromContext(ctx).Error(err, "Cannot read the owner, creating its child anyway", "resource", s.cached)
		}
		s.created.forget(owner.GetUID())
	}
	child, err := send()
	if err == nil {
		s.created.add(owner.GetUID(), cache.MetaObjectToName(child))
	}
	return child, err
}

// isDeleted reports whether a child is being deleted, or is not cached.
func (s *Set[T]) isDeleted(key cache.ObjectName) bool {
	child, err := s.cached.Get(key)
	return err != nil || child.GetDeletionTimestamp() != nil
}
