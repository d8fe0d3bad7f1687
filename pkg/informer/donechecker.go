package informer

import (
	"k8s.io/client-go/tools/cache"
)

// client-go names each DoneChecker after the type of the informer's example object. An Informer
// passes no example, because its store also holds UndecodableErrors. This file restores the names.

// HasSyncedChecker returns a checker that is done when the first list is in the cache, as in
// client-go.
func (i *Informer) HasSyncedChecker() cache.DoneChecker {
	return namedChecker{i.sharedIndexInformer.HasSyncedChecker(), "SharedIndexInformer *" + i.source.decoder.objectType.String()}
}

type namedChecker struct {
	cache.DoneChecker
	name string
}

func (c namedChecker) Name() string { return c.name }

type namedRegistration struct {
	cache.ResourceEventHandlerRegistration
	name string
}

func (r *namedRegistration) HasSyncedChecker() cache.DoneChecker {
	return namedChecker{r.ResourceEventHandlerRegistration.HasSyncedChecker(), r.name}
}

// ShutdownChan forwards the method that cache.ShutDownEventHandler needs.
func (r *namedRegistration) ShutdownChan() <-chan struct{} {
	return r.ResourceEventHandlerRegistration.(interface{ ShutdownChan() <-chan struct{} }).ShutdownChan()
}
