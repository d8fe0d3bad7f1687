package staleness

import (
	"context"
	"maps"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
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
		requested := c.requested.Load() // a later call needs a later read
		if c.confirm(ctx) {
			c.confirmed.Store(requested)
		}
	}
}

// confirm returns true once the store has caught up with a consistent read, or false if ctx is canceled first.
//
// It compares objects. To wait for the resourceVersion of the read would not do: the cache of a quiet resource never reaches
// it, and a cache that has lost an event reaches it all the same.
func (c *Checker) confirm(ctx context.Context) bool {
	if !pollUntil(ctx, func() bool { return c.cache.HasSynced() || c.tracker.Snapshot().NotInstalled() }) {
		return false
	}
	before := VersionsOf(c.cache.Store.List())
	live, err := c.list(ctx, len(before))
	if err != nil {
		return ctx.Err() == nil && apierrors.IsNotFound(err) // an optional resource that is not served has nothing to miss
	}

	listed := VersionsOf(live.Items)
	hasCaughtUp := func() bool {
		if isBehind(before, VersionsOf(c.cache.Store.List()), listed, live.ResourceVersion) {
			return false
		}
		// After a failed request the cache may match, but only a relist gets it out of its backoff.
		return c.cache.HasAllWrites() && c.tracker.Snapshot().RequestErr == nil
	}
	briefly, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if pollUntil(briefly, hasCaughtUp) {
		c.tracker.recordConfirmation(live.ResourceVersion)
		return true
	}
	klog.FromContext(ctx).Info("Cache is behind, relisting")
	return c.relistAndWait(ctx)
}

// isBehind reports whether the store lacks something that a consistent read has listed. before and now are what the store had
// before that read, and what it has now.
func isBehind(before, now, listed Versions, listVersion string) bool {
	for key, cached := range now.differentFrom(listed) {
		hadListedVersion := listed[key] != "" && before[key] == listed[key] // and the watch has moved on since
		// A version that is ahead of the list counts only if it has just arrived. Otherwise it is from before a restore of etcd.
		hasNewerVersion := cached != before[key] && isKnownOlder(listVersion, cached)
		if !hadListedVersion && !hasNewerVersion {
			return true
		}
	}
	return false
}

// relistAndWait returns true once a new list has reached the store or has found the resource not served, or false if ctx is
// canceled first.
func (c *Checker) relistAndWait(ctx context.Context) bool {
	start, requiredList := time.Now(), c.tracker.requestRelist()
	var s Snapshot
	hasListed := func() bool {
		s = c.tracker.Snapshot()
		return s.completedList >= requiredList || s.NotFoundAt.After(start)
	}
	if !pollUntil(ctx, hasListed) {
		return false
	}
	return s.completedList < requiredList || c.waitForStore(ctx, s.listVersion)
}

// waitForStore returns true once the list that the Reflector has just received is in the store, or false if ctx is canceled first.
//
// The resourceVersion alone does not tell that. A store that has lost an event may have it already, and after a restore of etcd the
// store is ahead of it. So each object must also be seen as it was delivered, though not all at once: they may keep changing.
func (c *Checker) waitForStore(ctx context.Context, listVersion string) bool {
	differences := func() Versions { return VersionsOf(c.cache.Store.List()).differentFrom(c.cache.Delivered()) }
	pending := differences()
	return pollUntil(ctx, func() bool {
		different := differences()
		maps.DeleteFunc(pending, func(key cache.ObjectName, _ string) bool {
			_, isDifferent := different[key]
			return !isDifferent
		})
		return len(pending) == 0 && !isKnownOlder(c.cache.Store.LastStoreSyncResourceVersion(), listVersion)
	})
}

// isKnownOlder is false for resourceVersions that cannot be compared. Unlike for assume.IsOlder, that includes the empty one:
// here it belongs to a resource that has no resourceVersions, not to a store that has not synced.
func isKnownOlder(version, than string) bool {
	order, err := resourceversion.CompareResourceVersion(version, than)
	return err == nil && order < 0
}

// pollUntil returns true once done does, or false if ctx is canceled first.
func pollUntil(ctx context.Context, done func() bool) bool {
	condition := func(context.Context) (bool, error) { return done(), nil }
	return wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, condition) == nil
}
