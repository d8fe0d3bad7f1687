package shared

import (
	"context"
	"sync/atomic"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// handler holds an event handler that a Scope added to one informer, along with its registration.
type handler struct {
	cache.ResourceEventHandler
	factory  *Factory
	group    *group
	informer *informer.Informer
	// registration is nil until the handler is registered, which happens only after the Factory is
	// activated.
	registration atomic.Pointer[cache.ResourceEventHandlerRegistration]
}

// start registers the handler with its informer, and removes it when ctx is canceled. If
// FactoryOptions.Leader is set, the registration is delayed until Scope.Activate succeeds.
func (h *handler) start(ctx context.Context) {
	if h.factory.standby.Err() != nil {
		h.registerUntil(ctx)
		return
	}
	stopWaiting := context.AfterFunc(h.factory.standby, func() { h.registerUntil(ctx) })
	afterEither(ctx, h.factory.lifetime, func() { stopWaiting() })
}

func (h *handler) registerUntil(ctx context.Context) {
	if ctx.Err() != nil || h.group.err() != nil {
		return
	}
	registration, err := h.informer.AddEventHandler(h.ResourceEventHandler)
	if err != nil {
		return // the informer has stopped
	}
	h.registration.Store(&registration)
	afterEither(ctx, h.factory.lifetime, func() {
		// Skip the removal if the informer is stopping. Such an informer removes its handlers
		// itself, and RemoveEventHandler would block until all of them return.
		if h.factory.keepsRunning(h.group) {
			// This fails only if the registration belongs to a different informer.
			_ = h.informer.RemoveEventHandler(registration)
		}
	})
}

// awaitsInitialList reports whether the informer has synced but the handler has not yet received
// all objects of the initial list.
func (h *handler) awaitsInitialList() bool {
	registration := h.registration.Load()
	return h.informer.HasSynced() && (registration == nil || !(*registration).HasSynced())
}
