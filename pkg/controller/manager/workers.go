package manager

import (
	"context"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// runner runs the workers of controllers. It decides when their reconciles start, and when the
// reconciles are canceled.
type runner struct {
	state           *processState
	election        *election.Election
	shutdownTimeout time.Duration
}

// run waits until the controller can start, starts reconciles until the controller or the process
// is stopping, and then waits for the running reconciles.
func (r runner) run(c *managedController) {
	ctx, cancel := withCancelAfter(c.ctx, r.state.stopping)
	defer cancel()

	// A standby gets this far, which makes it ready.
	if !waitFor(ctx, r.state.started) || !poll(ctx, func() bool { return c.syncError() == nil }) {
		return
	}
	c.hasSynced.Store(true)

	if !waitFor(ctx, r.state.leading) || !poll(ctx, c.canStart) {
		return
	}
	r.state.logger.Info("Caches have synced, starting workers", "controller", c.name)
	if err := r.runWorkers(klog.NewContext(ctx, r.state.logger), c); err != nil {
		r.state.fail(err)
	}
}

// runWorkers starts reconciles until ctx is canceled, and waits for them. They are canceled only if the Lease is lost, or if they
// are still running shortly before the shutdown timeout.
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

	return c.queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		ctx, cancel := withCancelAfter(ctx, aborted)
		defer cancel()
		return r.reconcile(ctx, c, key)
	})
}

// reconcile calls the controller's own function, if this process is the leader, the caches for the key can be used, and the
// object is not paused.
func (r runner) reconcile(ctx context.Context, c *managedController, key cache.ObjectName) (controller.Result, error) {
	if !r.election.IsLeader() { // after the process was suspended, a worker may wake up before Run does
		return controller.Result{}, election.ErrLeaseLost
	}
	if err := informer.SyncError(key.Namespace, c.required...); err != nil {
		return controller.Result{RequeueAfter: time.Second, Reason: err.Error()}, nil
	}
	if c.isPaused(key) {
		return controller.Result{Reason: "paused"}, nil
	}
	return c.reconcileFunc(ctx, key)
}
