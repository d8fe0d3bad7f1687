package shared

import (
	"context"
	"sync/atomic"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// handler is an event handler that a scope has added to one informer.
type handler struct {
	cache.ResourceEventHandler
	factory      *Factory
	group        *group
	informer     *informer.Informer
	registration atomic.Pointer[cache.ResourceEventHandlerRegistration] // nil while the Factory is a standby
}

// start registers the handler as soon as the Factory is no standby, and removes it when ctx is canceled.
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
		// An informer that stops removes its handlers itself, and blocks this call until all of them have returned.
		if h.factory.keepsRunning(h.group) {
			_ = h.informer.RemoveEventHandler(registration) // fails only for the registration of another informer
		}
	})
}

// awaitsInitialList reports whether the informer has synced, and the handler has not received all of its initial list yet.
func (h *handler) awaitsInitialList() bool {
	registration := h.registration.Load()
	return h.informer.HasSynced() && (registration == nil || !(*registration).HasSynced())
}
