package informer

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/util/sets"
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

	for n, i := range informers {
		if n == len(next.mirrors) {
			next.mirrors = append(next.mirrors, i.source.delivered.addMirror())
		}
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
		var stored []any
		for _, item := range items {
			if item, found, _ := i.store.Get(item); found && matches(item) {
				stored = append(stored, item)
			}
		}
		return stored, err
	})
}

// scopedIndexer is the indexer of a group, with the indexes and the lifetime of one scope.
//
// Each read checks afterwards whether the scope has ended, because the cache may have been cleared meanwhile.
type scopedIndexer struct {
	indexer
	use *use
}

func (x scopedIndexer) GetByKey(key string) (any, bool, error) {
	item, found, err := x.indexer.GetByKey(key)
	if err := x.use.unusable(); err != nil {
		return nil, false, err
	}
	return item, found, err
}

func (x scopedIndexer) Get(o any) (any, bool, error) {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(o)
	if err != nil {
		return nil, false, err
	}
	return x.GetByKey(key)
}

func (x scopedIndexer) List() []any {
	objects := x.indexer.List()
	if x.use.unusable() != nil {
		return nil
	}
	return objects
}

func (x scopedIndexer) ListKeys() []string { return keysOf(x.List()) }

func (x scopedIndexer) ByIndex(name, value string) ([]any, error) {
	objects, err := x.byIndex(name, value)
	if err := x.use.unusable(); err != nil {
		return nil, err
	}
	return objects, err
}

func (x scopedIndexer) byIndex(name, value string) (objects []any, _ error) {
	set := x.use.indexes.find(name)
	if set == nil {
		return x.indexer.ByIndex(name, value)
	}
	for n, i := range x.indexer {
		items, err := i.byMirrorIndex(set.mirrors[n], name, set.funcs[name], value)
		if err != nil {
			return nil, err
		}
		objects = appendLastGood(objects, items)
	}
	return objects, nil
}

func (x scopedIndexer) IndexKeys(name, value string) ([]string, error) {
	objects, err := x.ByIndex(name, value)
	return keysOf(objects), err
}

// Index returns the objects that have any of the index values of o.
func (x scopedIndexer) Index(name string, o any) ([]any, error) {
	index := x.GetIndexers()[name]
	if index == nil {
		return x.ByIndex(name, "") // which returns the error
	}
	values, err := index(o)
	if err != nil {
		return nil, err
	}
	if len(values) == 1 { // as for a lister's List of one namespace
		return x.ByIndex(name, values[0])
	}
	byKey := map[cache.ObjectName]any{}
	for _, value := range values {
		objects, err := x.ByIndex(name, value)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			byKey[cache.MetaObjectToName(o.(Object))] = o
		}
	}
	return slices.Collect(maps.Values(byKey)), nil
}

func (x scopedIndexer) ListIndexFuncValues(name string) []string {
	set := x.use.indexes.find(name)
	if set == nil {
		return x.indexer.ListIndexFuncValues(name)
	}
	values := sets.New[string]()
	for _, mirror := range set.mirrors {
		values.Insert(mirror.ListIndexFuncValues(name)...)
	}
	return values.UnsortedList()
}

func (x scopedIndexer) GetIndexers() cache.Indexers {
	indexers := x.indexer.GetIndexers()
	if current := x.use.indexes.current.Load(); current != nil {
		maps.Copy(indexers, current.funcs)
	}
	return indexers
}

func (x scopedIndexer) AddIndexers(indexers cache.Indexers) error {
	x.use.factory.mu.Lock()
	defer x.use.factory.mu.Unlock()
	if x.use.scope.ctx.Err() != nil { // nothing would remove them
		return x.use.unusable()
	}
	return x.use.indexes.add(x.indexer, indexers)
}
