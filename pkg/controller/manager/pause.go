package manager

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/internal/pause"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// isPaused reports whether the object with the given key is paused by the
// steadwatch.tejo.dev/paused annotation.
func (c *managedController) isPaused(key cache.ObjectName) bool {
	for _, i := range c.primary {
		if i.Namespace() != corev1.NamespaceAll && i.Namespace() != key.Namespace {
			continue
		}
		item, found, err := i.GetIndexer().GetByKey(key.String())
		if undecodable, ok := errors.AsType[*informer.UndecodableError](err); ok {
			// Read the annotation from the error, which contains the object's current metadata.
			// item is only the last version that was decoded successfully.
			return pause.IsPaused(undecodable)
		}
		// Ignore other errors. The reconcile gets the same error from its lister and handles it.
		return found && pause.IsPaused(item.(metav1.Object))
	}
	return false
}

// pauseHandler returns an event handler that enqueues an object when it is paused or unpaused. The
// handler is needed because the controller's own event handlers might ignore annotation changes. A
// newly paused object is enqueued too, because skipping its reconcile counts as a success and so
// resets the key's failure count and backoff.
func (c *managedController) pauseHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
		if o := after.(metav1.Object); pause.IsPaused(o) != pause.IsPaused(before.(metav1.Object)) {
			c.queue.Add(cache.MetaObjectToName(o))
		}
	}}
}
