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
	store cache.Indexer // the informer's, or an empty one for NewListerWatcher

	mu       sync.Mutex
	objects  cache.Indexer // has the same indexes as the store
	prunedAt string        // the resourceVersion of the store at the last prune
}

// newStore returns an empty store with the indexes that every informer starts with.
func newStore() cache.Indexer {
	return cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
}

// add assumes an object, unless a newer version is known already.
func (a *assumeCache) add(o Object) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.prune()
	previous, found, _ := a.objects.Get(o)
	isLatest := !found || !isOlder(o.GetResourceVersion(), previous.(Object).GetResourceVersion())
	if isLatest && !a.hasCaughtUp(o) {
		_ = a.objects.Add(o)
	}
}

// get returns the newest known item for a key, or nil.
func (a *assumeCache) get(key string) any {
	item, found, _ := a.objects.GetByKey(key)
	if !found || a.hasCaughtUp(item.(Object)) {
		item, _, _ = a.store.GetByKey(key)
	}
	return item
}

// list runs a query on the assumed objects and on the rest of the store.
func (a *assumeCache) list(query func(cache.Indexer) ([]any, error)) ([]any, error) {
	a.mu.Lock()
	a.prune()
	keys := sets.New(a.objects.ListKeys()...)
	assumed, _ := query(a.objects) // the store returns the same error
	a.mu.Unlock()

	stored, err := query(a.store)
	if len(keys) > 0 {
		stored = slices.DeleteFunc(stored, func(item any) bool { return keys.Has(keyOf(item)) })
	}
	return append(stored, assumed...), err
}

// pending returns the writes that the store has not caught up with.
func (a *assumeCache) pending() []any {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.prune()
	return a.objects.List()
}

// prune drops what the store has caught up with. The caller holds mu.
func (a *assumeCache) prune() {
	version := a.store.LastStoreSyncResourceVersion()
	if version == a.prunedAt {
		return // or each write during a silent watch would scan all earlier ones
	}
	a.prunedAt = version
	for _, item := range a.objects.List() {
		if a.hasCaughtUp(item.(Object)) {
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

func (a *assumeCache) hasCaughtUp(assumed Object) bool {
	if isOlder(a.store.LastStoreSyncResourceVersion(), assumed.GetResourceVersion()) {
		return false
	}
	if assumed.GetDeletionTimestamp() == nil {
		return true
	}
	// The resourceVersion of a deletion is not known, so look at the object.
	item, found, _ := a.store.Get(assumed)
	return !found || item.(Object).GetUID() != assumed.GetUID() || item.(Object).GetDeletionTimestamp() != nil
}

// isOlder compares resourceVersions. The empty one of a store that has not synced is the oldest.
func isOlder(version, than string) bool {
	order, err := resourceversion.CompareResourceVersion(version, than)
	return err == nil && order < 0 || version == "" && than != ""
}
