package manager

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/internal/pause"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// isPaused reports whether key names a primary object that is paused.
func (c *managed) isPaused(key cache.ObjectName) bool {
	for _, i := range c.primary {
		if i.Namespace() != corev1.NamespaceAll && i.Namespace() != key.Namespace {
			continue
		}
		// After any other error, the cached object is still the best that is known. The controller's lister reports that error.
		item, found, err := i.GetIndexer().GetByKey(key.String())
		if undecodable, ok := errors.AsType[*informer.UndecodableError](err); ok {
			return pause.IsPaused(undecodable) // it has the current metadata, whereas item is the last good version
		}
		return found && pause.IsPaused(item.(metav1.Object))
	}
	return false
}

// pauseHandler enqueues a primary object when its pause begins or ends, because the controller's own event handlers may ignore
// annotations. The beginning matters too: the reconcile that is then skipped ends the failures and the backoff of the key.
func (c *managed) pauseHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
		if o := after.(metav1.Object); pause.IsPaused(o) != pause.IsPaused(before.(metav1.Object)) {
			c.queue.Add(cache.MetaObjectToName(o))
		}
	}}
}
