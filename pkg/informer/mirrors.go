package informer

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/assume"
)

// scopeIndexes are the indexes that one scope has on one group of informers.
//
// client-go cannot remove an index from a store. So these are in mirrors: one cache.Indexer for each informer, which has
// the same objects as its store, and is dropped with the scope. A mirror gets each change just before the store does.
type scopeIndexes struct {
	current atomic.Pointer[indexSet] // nil if there are none; replaced under the Factory's lock, and read without
}

// indexSet is never modified, only replaced.
type indexSet struct {
	funcs   cache.Indexers
	mirrors []cache.Indexer // in the order of the informers
}

func (x *scopeIndexes) add(informers indexer, added cache.Indexers) error {
	next := indexSet{funcs: cache.Indexers{}}
	if current := x.current.Load(); current != nil {
		next = indexSet{funcs: maps.Clone(current.funcs), mirrors: current.mirrors}
	}
	for name, index := range added {
		if next.funcs[name] != nil || informers.GetIndexers()[name] != nil {
			return fmt.Errorf("there already is an index %q: choose another name", name)
		}
		next.funcs[name] = index
	}

	if next.mirrors == nil {
		for _, i := range informers {
			next.mirrors = append(next.mirrors, i.source.delivered.addMirror())
		}
	}
	for n, i := range informers {
		_ = next.mirrors[n].AddIndexers(guardIndexes(added, i.failures)) // fails only for a name that is taken
	}
	x.current.Store(&next)
	return nil
}

func (x *scopeIndexes) remove(informers indexer) {
	if current := x.current.Swap(nil); current != nil {
		for n, i := range informers {
			i.source.delivered.removeMirror(current.mirrors[n])
		}
	}
}

// find returns the set if it has an index of that name, or else nil.
func (x *scopeIndexes) find(name string) *indexSet {
	if current := x.current.Load(); current != nil && current.funcs[name] != nil {
		return current
	}
	return nil
}

// byMirrorIndex is ByIndex for an index of a mirror. Like any other read, it includes this process's writes, and returns no
// version that Get would not return yet. It may omit an object whose deletion or change the store is just about to get.
func (i *Informer) byMirrorIndex(mirror cache.Indexer, name string, index cache.IndexFunc, value string) ([]any, error) {
	matches := func(item any) bool {
		values, _ := guardIndex(name, index, i.failures)(item) // which never fails
		return slices.Contains(values, value)
	}
	return i.assumed.ListMatching(matches, func() ([]any, error) {
		items, err := mirror.ByIndex(name, value)
		if !assume.IsOlder(i.store.LastStoreSyncResourceVersion(), i.source.delivered.latestVersion()) {
			return items, err
		}
		// The mirror is ahead of the store, so it only tells which keys to look up there.
		var stored []any
		for _, item := range items {
			if item, found, _ := i.store.Get(item); found && matches(item) { // fails only for an object without metadata
				stored = append(stored, item)
			}
		}
		return stored, err
	})
}
