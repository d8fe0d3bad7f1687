package informer

import (
	"errors"
	"fmt"

	"k8s.io/client-go/tools/cache"
)

// use is what one scope has added to one group, and what has to go when that scope ends. The Factory's lock guards it.
type use struct {
	factory *Factory
	group   *group
	scope   *scopeState

	handlers []*handler
	indexes  scopeIndexes
	errs     []error // of AddTypedIndexers
}

// handler is an event handler of one informer.
type handler struct {
	cache.ResourceEventHandler
	informer     *Informer
	registration cache.ResourceEventHandlerRegistration // nil while the Factory is a standby
}

// unusable returns why the listers of u cannot be used, or nil. It needs no lock.
func (u *use) unusable() error {
	if u.scope.ctx.Err() != nil || u.group.lifetime.Err() != nil {
		return fmt.Errorf("the informer for %v has stopped: its scope or its factory has ended", u.group.informers[0].spec)
	}
	return u.group.err
}

// err returns the error of the request and those of AddTypedIndexers.
func (u *use) err() error {
	u.factory.mu.Lock()
	defer u.factory.mu.Unlock()
	return errors.Join(u.group.err, errors.Join(u.errs...))
}

func (u *use) recordError(err error) {
	u.factory.mu.Lock()
	defer u.factory.mu.Unlock()
	u.errs = append(u.errs, err)
}

func (u *use) addIndexers(indexers cache.Indexers) error {
	u.factory.mu.Lock()
	defer u.factory.mu.Unlock()
	if u.scope.ctx.Err() != nil { // nothing would remove them
		return u.unusable()
	}
	return u.indexes.add(u.group.informers, indexers)
}

func (u *use) addHandler(h cache.ResourceEventHandler) {
	u.factory.mu.Lock()
	defer u.factory.mu.Unlock()
	for _, i := range u.group.informers {
		u.handlers = append(u.handlers, &handler{ResourceEventHandler: h, informer: i})
	}
	u.registerHandlers()
}

// handlersHaveSynced ignores the handlers of informers that have not synced.
func (u *use) handlersHaveSynced() bool {
	u.factory.mu.Lock()
	defer u.factory.mu.Unlock()
	for _, h := range u.handlers {
		if h.informer.HasSynced() && (h.registration == nil || !h.registration.HasSynced()) {
			return false
		}
	}
	return true
}

// registerHandlers adds the waiting handlers to their informers, unless the Factory is a standby or u is unusable. The caller
// holds the Factory's lock.
func (u *use) registerHandlers() {
	if u.factory.standby || u.unusable() != nil {
		return
	}
	for _, h := range u.handlers {
		if h.registration == nil {
			h.registration, _ = h.informer.AddEventHandler(h.ResourceEventHandler) // fails only if the Factory has just ended
		}
	}
}

// removeHandlersAndIndexes undoes addHandler and addIndexers. The caller holds the Factory's lock.
func (u *use) removeHandlersAndIndexes() {
	// An informer that is stopping removes its handlers itself. Until they have all returned, RemoveEventHandler would block,
	// and keep the Factory locked.
	isStopping := u.group.lifetime.Err() != nil
	for _, h := range u.handlers {
		if h.registration != nil && !isStopping {
			_ = h.informer.RemoveEventHandler(h.registration) // fails only for the registration of another informer
		}
	}
	u.handlers = nil
	u.indexes.remove(u.group.informers)
}
