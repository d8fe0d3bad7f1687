package informer

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// AddEventHandler is AddEventHandlerWithOptions with default options.
func (i *Informer) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{})
}

// AddEventHandlerWithResyncPeriod is AddEventHandlerWithOptions with a resync period.
func (i *Informer) AddEventHandlerWithResyncPeriod(h cache.ResourceEventHandler,
	period time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{ResyncPeriod: &period})
}

// AddEventHandlerWithOptions adds a handler as in client-go. The handler only receives objects of the informer's type:
// see Options.NotifyUndecodable. If it panics, it loses that one event, and Status names the object.
func (i *Informer) AddEventHandlerWithOptions(h cache.ResourceEventHandler,
	o cache.HandlerOptions) (cache.ResourceEventHandlerRegistration, error) {
	guarded := guardedHandler{informer: i, next: h, visible: lastGood}
	if i.source.options.NotifyUndecodable {
		guarded.visible = i.source.metadataOnly
	}
	return i.sharedIndexInformer.AddEventHandlerWithOptions(guarded, o)
}

// guardedHandler keeps UndecodableErrors from a handler, and the handler's panics from the informer.
type guardedHandler struct {
	informer *Informer
	next     cache.ResourceEventHandler
	visible  func(item any) any // what next receives for an item of the store, or nil for nothing
}

func (h guardedHandler) OnAdd(item any, isInInitialList bool) {
	defer h.recordPanic(item)
	if o := h.visible(item); o != nil {
		h.next.OnAdd(o, isInInitialList)
	}
}

func (h guardedHandler) OnUpdate(oldItem, newItem any) {
	defer h.recordPanic(newItem)
	switch before, after := h.visible(oldItem), h.visible(newItem); {
	case before != nil && after != nil:
		h.next.OnUpdate(before, after)
	case after != nil: // it decodes for the first time
		h.next.OnAdd(after, false)
	case before != nil: // it was deleted, and an undecodable object has taken its name
		h.next.OnDelete(before)
	}
}

func (h guardedHandler) OnDelete(item any) {
	tombstone, isTombstone := item.(cache.DeletedFinalStateUnknown)
	if isTombstone {
		item = tombstone.Obj
	}
	defer h.recordPanic(item)
	if o := h.visible(item); o != nil && isTombstone {
		h.next.OnDelete(cache.DeletedFinalStateUnknown{Key: tombstone.Key, Obj: o})
	} else if o != nil {
		h.next.OnDelete(o)
	}
}

func (h guardedHandler) recordPanic(item any) {
	if p := recover(); p != nil {
		h.informer.recordFailure(item, fmt.Errorf("event handler: panic: %v", p), "stack", string(debug.Stack()))
	}
}

// AddIndexers adds indexes as in client-go. An undecodable object is indexed by its last good version. If an index
// function fails or panics, that index omits the object, and Status names it. client-go would panic.
func (i *Informer) AddIndexers(indexers cache.Indexers) error {
	guarded := cache.Indexers{}
	for name, index := range indexers {
		guarded[name] = func(item any) (values []string, _ error) {
			err := recoverPanic(func() (err error) {
				if o := lastGood(item); o != nil {
					values, err = index(o)
				}
				return err
			})
			if err != nil {
				i.recordFailure(item, fmt.Errorf("index %q: %w", name, err))
				return nil, nil
			}
			return values, nil
		}
	}
	// Both are always called, so that of two concurrent callers the one that fails can rely on the index too.
	return cmp.Or(i.sharedIndexInformer.AddIndexers(guarded), i.source.assumed.objects.AddIndexers(guarded))
}

type objectVersion struct {
	key             cache.ObjectName
	resourceVersion string
}

// recordFailure keeps and logs the first error for each version of an object.
func (i *Informer) recordFailure(item any, err error, keysAndValues ...any) {
	o := item.(metav1.Object)
	version := objectVersion{cache.MetaObjectToName(o), o.GetResourceVersion()}
	if _, known := i.failures.LoadOrStore(version, truncate(err.Error())); !known {
		logger := klog.LoggerWithValues(klog.Background(), "resource", i.String(), "object", version.key)
		logger.Error(err, "Callback failed for one object", keysAndValues...)
	}
}

// currentFailures returns the failures of cached versions, and forgets all others.
func (i *Informer) currentFailures() map[cache.ObjectName]string {
	current := map[cache.ObjectName]string{}
	for key, message := range i.failures.Range {
		version := key.(objectVersion)
		item, found, _ := i.store.GetByKey(version.key.String())
		if found && item.(Object).GetResourceVersion() == version.resourceVersion {
			current[version.key] = message.(string)
		} else {
			i.failures.Delete(key)
		}
	}
	return current
}

// recoverPanic returns the error of f, or its panic as an error.
func recoverPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}
