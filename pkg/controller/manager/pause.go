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
func (c *managedController) isPaused(key cache.ObjectName) bool {
	for _, i := range c.primary {
		if i.Namespace() != corev1.NamespaceAll && i.Namespace() != key.Namespace {
			continue
		}
		item, found, err := i.GetIndexer().GetByKey(key.String())
		if undecodable, ok := errors.AsType[*informer.UndecodableError](err); ok {
			// The error has the current metadata. item is only the last version that could be decoded.
			return pause.IsPaused(undecodable)
		}
		// Any other error is left to the reconcile, which gets the same error from its lister.
		return found && pause.IsPaused(item.(metav1.Object))
	}
	return false
}

// pauseHandler enqueues a primary object when its pause begins or ends, because the controller's own event handlers may ignore
// annotations. The beginning matters too: the reconcile that is then skipped ends the failures and the backoff of the key.
func (c *managedController) pauseHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
		if o := after.(metav1.Object); pause.IsPaused(o) != pause.IsPaused(before.(metav1.Object)) {
			c.queue.Add(cache.MetaObjectToName(o))
		}
	}}
}
