package child

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testmode"
	"github.com/steadwatch/steadwatch/pkg/internal/writeerror"
)

// The preconditions of a write detect a stale child, but they cannot detect that the write was
// computed from a stale owner. This file checks whether the owner is stale. It sends a request only
// if there is a sign that the owner might be stale.

// ErrOwnerStale indicates that the owner changed, moved to another shard or was deleted after the
// caller read it. A Set returns it wrapped, so check for it with errors.Is. Reconcile should return
// the error immediately and write nothing else. The retry then reads the owner again.
var ErrOwnerStale = writeerror.ErrOwnerStale

// errOwnerDeleted is returned instead of creating or adopting a child for an owner that is being
// deleted. It is a terminal error, so Reconcile can return it without being requeued.
var errOwnerDeleted = controller.TerminalError(errors.New("the owner is being deleted"))

// CheckOwner returns ErrOwnerStale if owner is out of date, so that writing to child could undo a
// write for a newer version of owner. Apply and Prune call CheckOwner. Call it yourself before you
// write to a child in any other way.
//
// CheckOwner reads the owner from the API server only if child was written for a later generation
// of owner, or if child and owner are in different shards. Otherwise it returns nil without sending
// a request.
func (s *Set[T]) CheckOwner(ctx context.Context, owner metav1.Object, child T) error {
	return s.checkOwner(owner, child, s.confirmOnce(ctx, owner))
}

func (s *Set[T]) checkOwner(owner metav1.Object, child T, confirmOwner func() error) error {
	written, isLater := s.laterGeneration(owner, child)
	if !isLater && shardOf(child) == shardOf(owner) {
		return nil
	}
	// Neither difference proves that owner is stale. After an owner moves to a new shard, its child
	// is still in the old shard. After etcd is restored from a backup, a child can record a
	// generation of the owner that no longer exists.
	err := confirmOwner()
	if err == nil && isLater && testmode.IsOn(s.owner.indexer) { // a unit test restores no etcd
		return fmt.Errorf("%w: it has generation %d, but %v %s was written for generation %d",
			ErrOwnerStale, owner.GetGeneration(), s.resource, child.GetName(), written)
	}
	return err
}

// laterGeneration returns the generation that owner had when a Set last wrote child, if that
// is later than the generation of owner. found is false if child was written for an owner with a
// different UID. This happens after a restore from a backup, and the old owner's generation must
// not block writes to the child.
func (s *Set[T]) laterGeneration(owner metav1.Object, child T) (_ int64, found bool) {
	number, isForOwner := strings.CutPrefix(child.GetAnnotations()[generationAnnotation], string(owner.GetUID())+"/")
	generation, err := strconv.ParseInt(number, 10, 64)
	if !isForOwner || err != nil || generation <= owner.GetGeneration() {
		return 0, false
	}
	// Any field manager counts, because two controllers of one owner can write the same child.
	entries := child.GetManagedFields()
	return generation, len(entries) == 0 || slices.ContainsFunc(entries, func(entry metav1.ManagedFieldsEntry) bool {
		return hasKeys(entry, generationKeys)
	})
}

// confirmOnce returns a function that calls confirmOwner once, and then repeats its result.
func (s *Set[T]) confirmOnce(ctx context.Context, owner metav1.Object) func() error {
	return sync.OnceValue(func() error { return s.confirmOwner(ctx, owner) })
}

// confirmOwner reads owner from the API server, and returns ErrOwnerStale if the live owner is
// deleted, is newly marked for deletion, is newly paused, is in another shard, or has a later
// generation. The read also updates the listers of the owner's informer.
func (s *Set[T]) confirmOwner(ctx context.Context, owner metav1.Object) error {
	live, err := s.owner.refresh(ctx, owner)
	if undecodable, ok := errors.AsType[*informer.UndecodableError](err); ok {
		live = undecodable // only the metadata is needed
		err = nil
	}
	switch {
	case errors.Is(err, informer.ErrNotStarted) && testmode.IsOn(s.owner.indexer):
		return nil // without a controllertest.Fixture, a unit test has no other version of owner
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%w: it was deleted, or no longer matches the informer's selectors", ErrOwnerStale)
	case err != nil:
		return fmt.Errorf("confirm %s %s: %w", s.owner.kind.Kind, owner.GetName(), err)
	case live.GetDeletionTimestamp() != nil && owner.GetDeletionTimestamp() == nil:
		return fmt.Errorf("%w: it is being deleted", ErrOwnerStale)
	case apis.IsPaused(live) && !apis.IsPaused(owner):
		// A Set does not know whether its controller is pausable, so only a new pause fails. The
		// retry sees the annotation, and is skipped only if the controller is pausable.
		return fmt.Errorf("%w: it has been paused", ErrOwnerStale)
	case shardOf(live) != shardOf(owner):
		return fmt.Errorf("%w: it has moved to another shard", ErrOwnerStale)
	case live.GetGeneration() > owner.GetGeneration():
		return fmt.Errorf("%w: it has generation %d, but the API server has generation %d",
			ErrOwnerStale, owner.GetGeneration(), live.GetGeneration())
	}
	return nil
}
