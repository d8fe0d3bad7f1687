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

// catchUpTimeout is how long a confirmation waits for the watch to catch up before it forces a
// relist. It is shorter than eventGracePeriod, because reconciles are blocked in the meantime and
// an unnecessary relist does no harm.
const catchUpTimeout = time.Second

// Confirm requests a check that the cache is up to date with the API server, and returns
// immediately. IsConfirmed then returns false until the store contains every change that was made
// before this call. RunConfirmations performs the check.
func (c *Checker) Confirm() {
	c.requested.Add(1)
	signal(c.confirmationRequests)
}

// IsConfirmed reports whether all checks that were requested with Confirm have completed. It
// returns true if Confirm was never called.
func (c *Checker) IsConfirmed() bool { return c.confirmed.Load() == c.requested.Load() }

// RunConfirmations performs the checks that are requested with Confirm. It blocks until ctx is
// canceled.
func (c *Checker) RunConfirmations(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.confirmationRequests:
		}
		// Load the counter before the list. A call to Confirm after this point needs a new list.
		requested := c.requested.Load()
		if c.confirm(ctx) {
			c.confirmed.Store(requested)
		}
	}
}

// confirm lists the objects from the API server, and waits until the store has caught up with that
// list. If the store is still behind after catchUpTimeout, confirm forces a relist. It returns true
// when the store is up to date, or false if ctx is canceled first.
//
// It compares individual objects, because waiting for the list's resourceVersion would not work.
// The store of a rarely changing resource never reaches that resourceVersion. A store that lost an
// event reaches it despite being stale.
func (c *Checker) confirm(ctx context.Context) bool {
	if !pollUntil(ctx, func() bool { return c.cache.HasSynced() || c.tracker.Snapshot().NotInstalled() }) {
		return false
	}
	before := VersionsOf(c.cache.Store.List())
	live, err := c.list(ctx, len(before))
	if err != nil {
		// If an optional resource is not served, there are no objects that the cache could miss.
		return ctx.Err() == nil && apierrors.IsNotFound(err)
	}

	listed := VersionsOf(live.Items)
	hasCaughtUp := func() bool {
		if isBehind(before, VersionsOf(c.cache.Store.List()), listed, live.ResourceVersion) {
			return false
		}
		// After a failed request, the cache can match the list while the Reflector is still in
		// backoff. Only a relist ends that backoff.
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

// isBehind reports whether the store is missing a change that a list from the API server contains.
// before holds the store's versions from before the list was requested, and now holds its current
// versions. listed and listVersion are the contents and the resourceVersion of the list.
func isBehind(before, now, listed Versions, listVersion string) bool {
	for key, cached := range now.differentFrom(listed) {
		// If the store already had the listed version, the difference comes from a later watch
		// event.
		hadListedVersion := listed[key] != "" && before[key] == listed[key]
		// A cached version that is newer than the list is valid only if it arrived after the list
		// was requested. Otherwise it is left over from before a restore of etcd.
		hasNewerVersion := cached != before[key] && isKnownOlder(listVersion, cached)
		if !hadListedVersion && !hasNewerVersion {
			return true
		}
	}
	return false
}

// relistAndWait forces a relist, and waits until the result is in the store. It also stops waiting
// if the relist finds that an optional resource is not served. It returns true in both cases, or
// false if ctx is canceled first.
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

// waitForStore waits until the store contains the list that the Reflector just received. It returns
// false if ctx is canceled first.
//
// The store's resourceVersion alone does not show whether the store contains the list. A store that
// lost an event can already be at listVersion, and after a restore of etcd the store is ahead of
// listVersion. waitForStore therefore also compares each object with the version that the Reflector
// received. Objects keep changing, so it is enough that each object matches once.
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

// isKnownOlder reports whether the first resourceVersion is older than the second. It returns false
// if they cannot be compared.
//
// Unlike assume.IsOlder, it also returns false for an empty resourceVersion. In this package, an
// empty value means that the resource does not support resourceVersions.
func isKnownOlder(version, than string) bool {
	order, err := resourceversion.CompareResourceVersion(version, than)
	return err == nil && order < 0
}

// pollUntil calls done every 50 milliseconds until done returns true. It returns false if ctx is
// canceled first.
func pollUntil(ctx context.Context, done func() bool) bool {
	condition := func(context.Context) (bool, error) { return done(), nil }
	return wait.PollUntilContextCancel(ctx, 50*time.Millisecond, true, condition) == nil
}
