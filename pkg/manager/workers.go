package manager

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
)

// runner runs the workers of a controller. It decides when reconciles can start and when they are
// canceled.
type runner struct {
	state           *processState
	election        *election.Election
	shutdownTimeout time.Duration
}

// run runs the workers of c until the controller or the process stops, and then waits for the
// running reconciles to return. The workers start only after the caches have synced and this
// process has become the leader.
func (r runner) run(c *managedController) {
	ctx, cancel := withCancelAfter(c.ctx, r.state.stopping)
	defer cancel()
	defer r.logRemoval(c)

	// Wait for the caches before waiting for the election, so that a standby also becomes ready.
	if !waitFor(ctx, r.state.started) || !poll(ctx, func() bool { return c.syncError() == nil }) {
		return
	}
	c.hasSynced.Store(true)

	if !waitFor(ctx, r.state.leading) {
		return
	}
	// Keep reporting while the controller stops, because a hanging reconcile blocks its successor.
	reporting, stopReporting := context.WithCancel(r.state.stopping)
	var reporter sync.WaitGroup
	reporter.Go(func() { c.reportStalls(klog.NewContext(reporting, r.state.logger)) })
	defer reporter.Wait()
	defer stopReporting()

	if !poll(ctx, c.canStart) {
		return
	}
	r.state.logger.Info("Caches have synced, starting workers", "controller", c.name)
	if err := r.runWorkers(klog.NewContext(ctx, r.state.logger), c); err != nil {
		r.state.fail(err)
	}
}

// logRemoval logs why c has stopped, unless the whole Manager is stopping.
func (r runner) logRemoval(c *managedController) {
	logger := klog.FromContext(c.ctx)
	select {
	case <-r.state.started:
		logger = r.state.logger
	default: // Run has not provided its logger yet
	}
	switch {
	case r.state.stopping.Err() != nil:
	case c.ctx.Err() == nil:
		logger.Error(nil, "Controller has stopped, because its queue was shut down", "controller", c.name)
	default:
		logger.Info("Controller has stopped, because the context of Add has ended", "controller", c.name, "cause", context.Cause(c.ctx))
	}
}

// runWorkers processes the controller's queue until ctx is canceled, and then waits for the running
// reconciles. Canceling ctx does not immediately cancel these reconciles. They are canceled only if
// the Lease is lost, or if they are still running shortly before the shutdown timeout.
func (r runner) runWorkers(ctx context.Context, c *managedController) error {
	aborted, abort := context.WithCancel(r.state.aborted)
	defer abort()
	timeToFinish := r.shutdownTimeout - min(cancelGracePeriod, r.shutdownTimeout/2)
	context.AfterFunc(ctx, func() {
		select {
		case <-aborted.Done():
		case <-time.After(timeToFinish):
			abort()
		}
	})

	// Queue.Run does not wait for a reconcile that ignores its deadline. Neither a controller with
	// the same name nor the next leader must run beside that reconcile.
	var running sync.WaitGroup
	defer running.Wait()
	return c.queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		running.Add(1)
		defer running.Done()
		ctx, cancel := withCancelAfter(ctx, aborted)
		defer cancel()
		return r.reconcile(ctx, c, key)
	})
}

// reconcile calls the controller's reconcile function for key. It skips the call if this process is
// not the leader, or if the caches for the key's namespace are not ready. If the caches are not
// ready, the key is requeued after a second.
func (r runner) reconcile(ctx context.Context, c *managedController, key cache.ObjectName) (controller.Result, error) {
	// When a suspended process resumes, a worker can wake up before Run notices that the Lease is
	// lost.
	if !r.election.IsLeader() {
		return controller.Result{}, election.ErrLeaseLost
	}
	if err := informer.SyncError(key.Namespace, c.required...); err != nil {
		return controller.Result{RequeueAfter: time.Second, Reason: err.Error()}, nil
	}
	return c.reconcileFunc(ctx, key)
}
