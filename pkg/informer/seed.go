package informer

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// This file has the methods of cache.Indexer that write. With them a unit test seeds the cache of an informer that it never
// starts. A running informer writes to its store directly.

func (x indexer) Add(o any) error    { return x.write(watch.Added, o, cache.Indexer.Add) }
func (x indexer) Update(o any) error { return x.write(watch.Modified, o, cache.Indexer.Update) }
func (x indexer) Delete(o any) error { return x.write(watch.Deleted, o, cache.Indexer.Delete) }
func (x indexer) Resync() error      { return nil }

// write does what an event of the watch would.
func (x indexer) write(eventType watch.EventType, item any, writeToStore func(cache.Indexer, any) error) error {
	o, ok := item.(Object)
	if !ok {
		return fmt.Errorf("got a %T, want an object", item)
	}
	i, err := x.informerFor(cache.MetaObjectToName(o).String())
	if err != nil {
		return err
	}
	i.source.delivered.apply(withoutLogger(), eventType, o)
	return writeToStore(i.store, o)
}

func (x indexer) Bookmark(version string) {
	for _, i := range x {
		i.store.Bookmark(version)
	}
}

func (x indexer) Replace(items []any, version string) (err error) {
	for _, i := range x {
		err = cmp.Or(err, i.replace(items, version))
	}
	return err
}

// replace does what a list would, with those of the items that are in the informer's namespace.
func (i *Informer) replace(items []any, version string) error {
	var stored []any
	var listed []runtime.Object // the same objects
	for _, item := range items {
		if o := item.(Object); i.watches(o.GetNamespace()) {
			stored, listed = append(stored, o), append(listed, o)
		}
	}
	i.source.delivered.replace(withoutLogger(), listed, version)
	return i.store.Replace(stored, version)
}

// withoutLogger keeps an UndecodableError that a test has seeded out of the log.
func withoutLogger() context.Context { return klog.NewContext(context.Background(), klog.Logger{}) }
