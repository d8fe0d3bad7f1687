package informer

import (
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
)

// assumeCache holds what this process has written until the store has caught up. Unlike cache.MutationCache it goes by
// the store's resourceVersion, so it can tell an object that has not arrived yet from one that is already deleted.
//
// Readers consult it before the store, which may catch up in between.
type assumeCache struct {
	mu       sync.Mutex
	objects  cache.Indexer // has the same indexes as the store
	prunedAt string        // the resourceVersion of the store at the last prune
}

// add assumes an object, unless a newer version is known already.
func (a *assumeCache) add(store cache.Store, o Object) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.prune(store)
	previous, found, _ := a.objects.Get(o)
	isLatest := !found || !isOlder(o.GetResourceVersion(), previous.(Object).GetResourceVersion())
	if isLatest && !hasCaughtUp(store, o) {
		_ = a.objects.Add(o)
	}
}

// get returns the newest known item for a key, or nil.
func (a *assumeCache) get(store cache.Store, key string) any {
	item, found, _ := a.objects.GetByKey(key)
	if !found || hasCaughtUp(store, item.(Object)) {
		item, _, _ = store.GetByKey(key)
	}
	return item
}

// list runs a query on the assumed objects and on the rest of the store.
func (a *assumeCache) list(store cache.Indexer, query func(cache.Indexer) ([]any, error)) ([]any, error) {
	a.mu.Lock()
	a.prune(store)
	keys := sets.New(a.objects.ListKeys()...)
	assumed, _ := query(a.objects) // the store returns the same error
	a.mu.Unlock()

	stored, err := query(store)
	if len(keys) > 0 {
		stored = slices.DeleteFunc(stored, func(item any) bool { return keys.Has(keyOf(item)) })
	}
	return append(stored, assumed...), err
}

// prune drops what the store has caught up with. The caller holds mu.
func (a *assumeCache) prune(store cache.Store) {
	version := store.LastStoreSyncResourceVersion()
	if version == a.prunedAt {
		return // or each write during a silent watch would scan all earlier ones
	}
	a.prunedAt = version
	for _, item := range a.objects.List() {
		if hasCaughtUp(store, item.(Object)) {
			_ = a.objects.Delete(item)
		}
	}
}

// forgetLost takes the objects that were assumed before a list, and drops those that the store might never catch up
// with, because a restore of etcd has undone the write.
func (a *assumeCache) forgetLost(beforeList []any, listVersion string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, item := range beforeList {
		o := item.(Object)
		current, _, _ := a.objects.Get(o)
		if current == item && (isOlder(listVersion, o.GetResourceVersion()) || o.GetDeletionTimestamp() != nil) {
			_ = a.objects.Delete(o)
		}
	}
}

func hasCaughtUp(store cache.Store, assumed Object) bool {
	if isOlder(store.LastStoreSyncResourceVersion(), assumed.GetResourceVersion()) {
		return false
	}
	if assumed.GetDeletionTimestamp() == nil {
		return true
	}
	// The resourceVersion of a deletion is not known, so look at the object.
	item, found, _ := store.Get(assumed)
	return !found || item.(Object).GetUID() != assumed.GetUID() || item.(Object).GetDeletionTimestamp() != nil
}

// isOlder compares resourceVersions. The empty one of a store that has not synced is the oldest.
func isOlder(version, than string) bool {
	order, err := resourceversion.CompareResourceVersion(version, than)
	return err == nil && order < 0 || version == "" && than != ""
}
