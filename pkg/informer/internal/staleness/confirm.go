package staleness

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
)

// catchUpTimeout is how long a confirmation waits for the watch before it relists. Work waits meanwhile, and a needless
// relist does no harm, so it is shorter than eventGracePeriod.
const catchUpTimeout = time.Second

// Confirm makes IsConfirmed false until the store has all that the API server has at the time of this call.
func (c *Checker) Confirm() {
	c.requested.Add(1)
	signal(c.confirmationRequests)
}

// IsConfirmed reports whether every call of Confirm has been served.
func (c *Checker) IsConfirmed() bool { return c.confirmed.Load() == c.requested.Load() }

// RunConfirmations serves the calls of Confirm until ctx is canceled.
func (c *Checker) RunConfirmations(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.confirmationRequests:
		}
		if requested := c.requested.Load(); c.confirm(ctx) {
			c.confirmed.Store(requested)
		}
	}
}

// confirm returns true once the store has caught up with a consistent read, or false if ctx is canceled first.
//
// It compares objects. The resourceVersion of the read would not do: a quiet cache never reaches it, and one that has
// lost an event does.
func (c *Checker) confirm(ctx context.Context) bool {
	if !pollUntil(ctx, func() bool { return c.cache.HasSynced() || c.tracker.Snapshot().NotInstalled() }) {
		return false
	}
	before := versionsOf(c.cache.Store.List())
	live, err := c.list(ctx, len(before))
	if err != nil {
		return ctx.Err() == nil && apierrors.IsNotFound(err) // an optional resource that is not served has nothing to miss
	}

	listed := versionsOf(live.Items)
	hasCaughtUp := func() bool {
		for key, cached := range versionsOf(c.cache.Store.List()).differentFrom(listed) {
			hadListedVersion := listed[key] != "" && before[key] == listed[key]
			hasNewerVersion := cached != before[key] && isOlder(live.ResourceVersion, cached) // an unchanged one predates a restore
			if !hadListedVersion && !hasNewerVersion {
				return false
			}
		}
		// After a failed request the cache may match, but only a relist gets it out of its backoff.
		return c.cache.HasAllWrites() && c.tracker.Snapshot().RequestErr == nil
	}
	briefly, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if pollUntil(briefly, hasCaughtUp) {
		c.tracker.recordMatch(live.ResourceVersion)
		return true
	}
	klog.FromContext(ctx).Info("Cache is behind, relisting")
	return pollUntil(ctx, c.relist())
}

// relist requests a relist. The result reports whether that has reached the store, or has found the resource not served.
func (c *Checker) relist() (isDone func() bool) {
	start, versionBefore := time.Now(), c.cache.Store.LastStoreSyncResourceVersion()
	number := c.tracker.requestRelist()
	return func() bool {
		s, version := c.tracker.Snapshot(), c.cache.Store.LastStoreSyncResourceVersion()
		// After a restore of etcd, the store is ahead of the list until it has been replaced.
		isStored := version == s.listVersion || version != versionBefore && !isOlder(version, s.listVersion)
		return s.completedList >= number && isStored || s.NotFoundAt.After(start)
	}
}

// isOlder is false for resourceVersions that cannot be compared.
func isOlder(version, than string) bool {
	order, err := resourceversion.CompareResourceVersion(version, than)
	return err == nil && order < 0
}

// pollUntil returns true once done does, or false if ctx is canceled first.
func pollUntil(ctx context.Context, done func() bool) bool {
	condition := func(context.Context) (bool, error) { return done(), nil }
	return wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, condition) == nil
}
