package informer

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
)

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

func (x scopedIndexer) AddIndexers(indexers cache.Indexers) error { return x.use.addIndexers(indexers) }
