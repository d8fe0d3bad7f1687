package informer

import (
	"context"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
)

// RunWithContext keeps the cache current until ctx is canceled, and then waits for the event handlers. A second call returns
// at once.
func (i *Informer) RunWithContext(ctx context.Context) {
	if ctx, isFirst := i.markStarted(ctx); isFirst {
		i.run(ctx)
	}
}

// Run is RunWithContext for callers that have a stop channel.
func (i *Informer) Run(stop <-chan struct{}) {
	i.RunWithContext(wait.ContextForChannel(stop))
}

// Start is RunWithContext in the background. The channel is closed when that returns. Unlike after a go statement, a lister's Get
// fails from this call on until the cache has synced, instead of returning NotFound.
func (i *Informer) Start(ctx context.Context) (stopped <-chan struct{}) {
	done := make(chan struct{})
	ctx, isFirst := i.markStarted(ctx)
	go func() {
		defer close(done)
		if isFirst {
			i.run(ctx)
		}
	}()
	return done
}

// markStarted marks the informer as started, and returns the context for run. It returns false if it was started before.
func (i *Informer) markStarted(ctx context.Context) (_ context.Context, isFirst bool) {
	logger := klog.LoggerWithValues(klog.FromContext(ctx), "resource", i.String(), "namespace", i.Namespace())
	if i.cluster != "" {
		logger = klog.LoggerWithValues(logger, "cluster", i.cluster)
	}
	ctx = klog.NewContext(ctx, logger)
	if !i.runContext.CompareAndSwap(nil, &ctx) {
		return nil, false
	}
	i.callbacks.logger.Store(&logger)
	i.onStart(ctx)
	return ctx, true
}

func (i *Informer) run(runContext context.Context) {
	i.source.client.Connection.Acquire()
	ctx, cancelRequests := context.WithCancel(runContext)
	i.background.Go(func() { // at once, because the Reflector waits for callbacks, and one of them may never return
		<-runContext.Done()
		cancelRequests() // a context is done before those derived from it are, and a request that is not canceled would fail
		i.source.client.Connection.Release()
	})
	i.background.Go(func() { i.source.client.RunProbes(ctx) })
	i.background.Go(func() { i.runConsistencyChecks(ctx) })
	i.background.Go(func() { i.checker.RunConfirmations(ctx) })
	i.background.Go(func() { i.unsettled.Run(ctx, i.readBackKey) })
	i.sharedIndexInformer.RunWithContext(ctx)
	i.background.Wait() // not deferred: that would hold up a panic, and leave a dead informer in a live process
}

func (i *Informer) runConsistencyChecks(ctx context.Context) {
	for i.checker.WaitForCheck(ctx) {
		i.callbacks.failures(&i.source.delivered) // forgets those of old versions, in case Status is never called
		i.checker.Check(ctx)
	}
}

// CheckConsistency starts a consistency check ahead of schedule, and does not wait for it. Call it when there is
// reason to suspect the watch.
func (i *Informer) CheckConsistency() { i.checker.RequestCheck() }

// Confirm makes [SyncError] and a lister's Get fail until the cache has everything that the API server has at the time of the
// call. It does not wait for that. Call it when this process becomes the leader: a reconcile from a cache that is behind would
// undo the previous leader's work.
//
// It costs one list of metadata, and a relist if the cache has not caught up a second later. There is no timeout. Before
// the informer has started it does nothing, because the first list is just as good.
func (i *Informer) Confirm() {
	if i.hasStarted() {
		i.checker.Confirm()
	}
}
