package informer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"
)

// SyncError returns nil if the given informers are ready to be used for reconciling objects in the
// given namespace. Otherwise, it returns an error that names the first informer that is not ready.
// An informer is not ready if it has not synced, if it has stopped, or if [Informer.Confirm] is
// still verifying its cache. Unlike HasSynced, SyncError does not wait for an optional resource
// whose CRD is not installed.
//
// SyncError checks only the informers that the namespace needs (see [Informer.IsNeededFor]). A
// namespace that cannot be listed therefore blocks only its own objects and cluster-scoped objects.
// Pass metav1.NamespaceAll to check all informers. It is an error to pass no informer.
func SyncError(namespace string, informers ...*Informer) error {
	if len(informers) == 0 {
		return errNoInformers
	}
	for _, i := range informers {
		if !i.IsNeededFor(namespace) {
			continue
		}
		if err := i.syncError(); err != nil {
			return fmt.Errorf("the cache of %s has not synced: %w", i.describe(), err)
		}
	}
	return nil
}

var errNoInformers = errors.New("there is no informer: check the error of its constructor, or Scope.Err")

// WaitForCacheSync waits until [SyncError] returns nil for all of the given informers. If ctx is
// canceled first, the error wraps ctx.Err and names a cache that has not synced. It is an error to
// pass no informer. With package shared, call Scope.WaitForCacheSync instead.
func WaitForCacheSync(ctx context.Context, informers ...*Informer) error {
	if len(informers) == 0 {
		return errNoInformers
	}
	var pending error
	err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(context.Context) (bool, error) {
		pending = SyncError(metav1.NamespaceAll, informers...)
		return pending == nil, nil
	})
	return errors.Join(err, pending)
}

var (
	errNotListed   = errors.New("not listed yet")
	errUnconfirmed = errors.New("not confirmed by a consistent read yet")
)

// syncError returns the reason why this informer's cache is not ready to be read, or nil if it is
// ready. SyncError wraps the result with the name of the resource.
func (i *Informer) syncError() error {
	if i.hasStopped() {
		return errors.New("the informer has stopped")
	}
	if !i.HasSynced() && !i.CRDNotInstalled() {
		return cmp.Or(i.source.tracker.Snapshot().RequestErr, errNotListed)
	}
	if i.checker.IsConfirmed() {
		return nil
	}
	listErr := ptr.Deref(i.source.identitiesErr.Load(), nil)
	cause := cmp.Or(i.source.tracker.Snapshot().RequestErr, i.source.client.Connection.Err(), listErr)
	if cause != nil && !i.source.tracker.MeansNotInstalled(cause) {
		return fmt.Errorf("%w: %w", errUnconfirmed, cause)
	}
	return errUnconfirmed
}

// readError returns the error that a lister returns while the cache is not ready to be read. Until
// the informer starts, its indexer is a plain store as in client-go, and readError returns nil.
func (i *Informer) readError() error {
	if !i.HasStarted() {
		return nil
	}
	if err := SyncError(metav1.NamespaceAll, i); err != nil {
		// Keep only the message. If the CRD is missing, err wraps a NotFound error, and the caller
		// must not mistake that error for a deleted object.
		return errors.New(err.Error())
	}
	return nil
}
