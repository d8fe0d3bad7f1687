package informer

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
)

// delivered has the latest item that the Reflector has received for each key. It is the source of last good versions,
// because the store lags behind, and it fills the mirrors that hold the indexes of scopes.
type delivered struct {
	resource string // for the log

	version atomic.Pointer[string] // of the latest list or event; set before the mirrors change

	mu      sync.Mutex
	items   map[cache.ObjectName]Object
	mirrors []cache.Indexer
}

// replace records a list that is about to be delivered.
func (d *delivered) replace(ctx context.Context, items []runtime.Object, version string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	previous := d.items
	d.items = make(map[cache.ObjectName]Object, len(items))
	for _, item := range items {
		d.remember(ctx, item.(Object), previous)
	}
	d.version.Store(&version)
	for _, mirror := range d.mirrors {
		d.fill(mirror)
	}
}

// apply records an event that is about to be delivered.
func (d *delivered) apply(ctx context.Context, eventType watch.EventType, o Object) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.remember(ctx, o, d.items)
	write := cache.Indexer.Update
	if eventType == watch.Deleted {
		delete(d.items, cache.MetaObjectToName(o))
		write = cache.Indexer.Delete
	}
	d.version.Store(new(o.GetResourceVersion()))
	for _, mirror := range d.mirrors {
		_ = write(mirror, o) // fails only for an object without metadata
	}
}

func (d *delivered) latestVersion() string { return ptr.Deref(d.version.Load(), "") }

// addMirror returns an Indexer without indexes that has all items, until it is passed to removeMirror.
func (d *delivered) addMirror() cache.Indexer {
	d.mu.Lock()
	defer d.mu.Unlock()
	mirror := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{})
	d.fill(mirror)
	d.mirrors = append(d.mirrors, mirror)
	return mirror
}

func (d *delivered) removeMirror(mirror cache.Indexer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mirrors = slices.DeleteFunc(d.mirrors, func(other cache.Indexer) bool { return other == mirror })
}

// fill replaces the contents of a mirror. The caller holds mu.
func (d *delivered) fill(mirror cache.Indexer) {
	items := make([]any, 0, len(d.items))
	for _, o := range d.items {
		items = append(items, o)
	}
	_ = mirror.Replace(items, "") // fails only for an object without metadata
}

// remember records an item, and gives an undecodable one its last good version. The caller holds mu.
func (d *delivered) remember(ctx context.Context, o Object, previous map[cache.ObjectName]Object) {
	key := cache.MetaObjectToName(o)
	if u, ok := o.(*UndecodableError); ok {
		if logged, ok := previous[key].(*UndecodableError); !ok || logged.Error() != u.Error() {
			klog.FromContext(ctx).Error(u, "Object is undecodable", "object", key, "fix", u.Fix(d.resource))
		}
	}
	inheritLastGood(o, previous[key])
	d.items[key] = o
}

// reuse returns the cached object if that is equal to o, and otherwise o, so that a relist does not double the memory.
// Equal resourceVersions would not suffice: a new default in a CRD changes objects without a write.
func (d *delivered) reuse(o Object) Object {
	d.mu.Lock()
	defer d.mu.Unlock()
	if cached, ok := lastGood(d.items[cache.MetaObjectToName(o)]).(Object); ok && reflect.DeepEqual(o, cached) {
		return cached
	}
	return o
}

func (d *delivered) has(key cache.ObjectName) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.items[key] != nil
}
