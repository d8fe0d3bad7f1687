package informer

import (
	"context"
	"maps"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

const (
	// eventGracePeriod is how long the event for a listed change may take before it counts as missed.
	eventGracePeriod = 5 * time.Second
	// deadWatchInterval is the interval of consistency checks while they are all that keeps the cache current.
	deadWatchInterval = 15 * time.Second
)

// CheckConsistency starts a consistency check ahead of schedule, and does not wait for it. Call it when there is
// reason to suspect the watch.
func (i *Informer) CheckConsistency() { i.source.requestCheck() }

// runConsistencyChecks forces a relist whenever the cache has missed an event. That can happen on a watch that is not
// idle: an event is lost on the way, or etcd is restored from a backup.
func (i *Informer) runConsistencyChecks(ctx context.Context) {
	for {
		interval := i.source.options.ConsistencyCheckInterval
		if i.watchIsDead() {
			interval = min(interval, deadWatchInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-i.source.checkRequests:
		case <-time.After(wait.Jitter(interval, 0.1)):
		}
		i.currentFailures() // prunes them, in case Status is never called
		if !i.HasSynced() || i.CRDNotInstalled() || i.source.needsRelist.Load() {
			continue // a list is pending anyway
		}
		if missed := i.countMissedEvents(ctx); missed > 0 {
			klog.FromContext(ctx).Error(nil, "Cache is stale, relisting", "objects", missed)
			i.source.markStale()
		} else {
			i.source.lastConfirmed.touch()
		}
	}
}

// watchIsDead reports whether the watch has recently missed an event, and has delivered nothing since.
func (i *Informer) watchIsDead() bool {
	miss := i.source.lastMiss.get()
	return miss.After(i.source.lastWatchActivity.get()) && time.Since(miss) < i.source.options.ConsistencyCheckInterval
}

// countMissedEvents counts the objects that are stale in two comparisons, and were not updated in between.
func (i *Informer) countMissedEvents(ctx context.Context) int {
	before := i.staleObjects(ctx)
	if len(before) == 0 || !sleep(ctx, wait.Jitter(eventGracePeriod, 1)) {
		return 0
	}
	after := i.staleObjects(ctx)
	maps.DeleteFunc(after, func(key cache.ObjectName, version string) bool { return version != before[key] })
	return len(after)
}

// staleObjects returns the cached resourceVersion, or "absent", of each object that differs from the API server's.
func (i *Informer) staleObjects(ctx context.Context) map[cache.ObjectName]string {
	metadataClient := i.source.client
	metadataClient.objectType = metadataType
	limit := int64(2*len(i.store.ListKeys()) + firstPageSize) // one page: older API servers read further ones from etcd
	live, err := metadataClient.list(ctx, limit, identityOnly, func(err error) {
		klog.FromContext(ctx).V(2).Info("Cannot list for the consistency check", "err", err)
	})
	if err != nil || live.ResourceVersion == "" { // canceled, or a resource that is computed for each request
		return nil
	}
	stale := map[cache.ObjectName]string{}
	for _, o := range i.Items() {
		stale[cache.MetaObjectToName(o)] = o.GetResourceVersion()
	}
	for _, item := range live.Items {
		key := cache.MetaObjectToName(item.(Object))
		if cached, found := stale[key]; !found {
			stale[key] = "absent"
		} else if cached == item.(Object).GetResourceVersion() {
			delete(stale, key)
		}
	}
	return stale
}

// identityOnly drops all other metadata, which can be hundreds of kilobytes for each object.
func identityOnly(o Object, _ encoding, _ []byte) Object {
	return &metav1.PartialObjectMetadata{ObjectMeta: Identity(o)}
}
