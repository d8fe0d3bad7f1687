package shared

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/assume"
)

// indexer joins the indexers of a group. A call about one object goes to that of its namespace, and any other to all.
type indexer struct{ group *group }

func (x indexer) GetByKey(key string) (any, bool, error) {
	namespace, _, _ := strings.Cut(key, "/") // if the key has none, only an informer for all namespaces can have it
	i, err := x.group.informerFor(namespace)
	if err != nil {
		return nil, false, err
	}
	item, found, err := i.GetIndexer().GetByKey(key)
	return item, found, cmp.Or(x.group.err(), err) // an informer that has never started does not know that it never will
}

func (x indexer) Get(o any) (any, bool, error) {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(o)
	if err != nil {
		return nil, false, err
	}
	return x.GetByKey(key)
}

// collect joins the results of a query in every namespace.
func collect[T any](g *group, query func(cache.Indexer) ([]T, error)) (all []T, _ error) {
	if len(g.informers) == 1 {
		return query(g.informers[0].GetIndexer()) // without a copy
	}
	for _, i := range g.informers {
		results, err := query(i.GetIndexer())
		if err != nil {
			return nil, err
		}
		all = append(all, results...)
	}
	return all, g.validationErr
}

// collectAll is collect for a query that cannot fail.
func collectAll[T any](g *group, query func(cache.Indexer) []T) []T {
	all, _ := collect(g, func(from cache.Indexer) ([]T, error) { return query(from), nil })
	return all
}

func (x indexer) List() []any        { return collectAll(x.group, cache.Indexer.List) }
func (x indexer) ListKeys() []string { return collectAll(x.group, cache.Indexer.ListKeys) }

func (x indexer) Index(name string, o any) ([]any, error) {
	return collect(x.group, func(from cache.Indexer) ([]any, error) { return from.Index(name, o) })
}

func (x indexer) ByIndex(name, value string) ([]any, error) {
	return collect(x.group, func(from cache.Indexer) ([]any, error) { return from.ByIndex(name, value) })
}

func (x indexer) IndexKeys(name, value string) ([]string, error) {
	return collect(x.group, func(from cache.Indexer) ([]string, error) { return from.IndexKeys(name, value) })
}

func (x indexer) ListIndexFuncValues(name string) []string {
	values := collectAll(x.group, func(from cache.Indexer) []string { return from.ListIndexFuncValues(name) })
	return sets.New(values...).UnsortedList()
}

func (x indexer) GetIndexers() cache.Indexers {
	if x.group.validationErr != nil {
		return x.group.options.Indexers
	}
	return x.group.informers[0].GetIndexer().GetIndexers()
}

// AddIndexers goes on after an error. If two callers add the same index at once, each can then use it when its call returns.
func (x indexer) AddIndexers(indexers cache.Indexers) error {
	err := x.group.validationErr
	for _, i := range x.group.informers {
		err = cmp.Or(err, i.AddIndexers(indexers))
	}
	return err
}

// LastStoreSyncResourceVersion returns that of the namespace that is furthest behind.
func (x indexer) LastStoreSyncResourceVersion() (oldest string) {
	for n, i := range x.group.informers {
		if version := i.GetIndexer().LastStoreSyncResourceVersion(); n == 0 || assume.IsOlder(version, oldest) {
			oldest = version
		}
	}
	return oldest
}

// The remaining methods of cache.Indexer write. With them a unit test fills the cache of a Factory that it never starts.

func (x indexer) Add(o any) error    { return x.write(o, cache.Indexer.Add) }
func (x indexer) Update(o any) error { return x.write(o, cache.Indexer.Update) }
func (x indexer) Delete(o any) error { return x.write(o, cache.Indexer.Delete) }
func (x indexer) Resync() error      { return nil }

func (x indexer) write(o any, write func(cache.Indexer, any) error) error {
	key, err := cache.ObjectToName(o)
	if err != nil {
		return err
	}
	i, err := x.group.informerFor(key.Namespace)
	if err != nil {
		return err
	}
	return write(i.GetIndexer(), o)
}

func (x indexer) Bookmark(version string) {
	for _, i := range x.group.informers {
		i.GetIndexer().Bookmark(version)
	}
}

func (x indexer) Replace(items []any, version string) error {
	err := x.group.validationErr
	for _, i := range x.group.informers {
		isElsewhere := func(o any) bool {
			own, _ := x.group.informerFor(o.(informer.Object).GetNamespace()) // nil if no informer watches it
			return own != i
		}
		err = cmp.Or(err, i.GetIndexer().Replace(slices.DeleteFunc(slices.Clone(items), isElsewhere), version))
	}
	return err
}
