package manager

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// cancelGracePeriod is the last part of Options.ShutdownTimeout, in which canceled reconciles have to return.
const cancelGracePeriod = 5 * time.Second

// runController waits until the controller can start, starts reconciles until it is to stop, and waits for them.
func (m *Manager) runController(c *managed) {
	ctx, cancel := withCancelAfter(c.ctx, m.stopping)
	defer cancel()

	// A standby gets this far, which makes it ready.
	if !waitFor(ctx, m.started) || !poll(ctx, func() bool { return c.syncError() == nil }) {
		return
	}
	c.hasSynced.Store(true)

	if !waitFor(ctx, m.leading) || !poll(ctx, c.canStart) {
		return
	}
	m.logger.Info("Caches have synced, starting workers", "controller", c.name)
	if err := m.runWorkers(klog.NewContext(ctx, m.logger), c); err != nil {
		m.fail(err)
	}
}

// runWorkers starts reconciles until ctx is canceled, and waits for them. They are canceled only if the Lease is lost, or if they
// are still running shortly before the shutdown timeout.
func (m *Manager) runWorkers(ctx context.Context, c *managed) error {
	aborted, abort := context.WithCancel(m.aborted)
	defer abort()
	timeToFinish := m.options.ShutdownTimeout - min(cancelGracePeriod, m.options.ShutdownTimeout/2)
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
		return m.reconcile(ctx, c, key)
	})
}

// reconcile calls the controller's own function, if this process is the leader, the caches for the key can be used, and the
// object is not paused.
func (m *Manager) reconcile(ctx context.Context, c *managed, key cache.ObjectName) (controller.Result, error) {
	if !m.election.IsLeader() { // after the process was suspended, a worker may wake up before lead does
		return controller.Result{}, election.ErrLeaseLost
	}
	if err := informer.SyncError(key.Namespace, c.required...); err != nil {
		return controller.Result{RequeueAfter: time.Second, Reason: err.Error()}, nil
	}
	if c.isPaused(key) {
		return controller.Result{Reason: "paused"}, nil
	}
	return c.reconcile(ctx, key)
}

// syncError is nil once the caches of any one namespace have synced. A namespace that was deleted, or that lacks a
// RoleBinding, must neither hold up the others nor block a rollout of this process.
func (c *managed) syncError() error {
	for _, i := range c.required {
		if i.Namespace() != corev1.NamespaceAll && informer.SyncError(i.Namespace(), c.required...) == nil {
			return nil
		}
	}
	return informer.SyncError(corev1.NamespaceAll, c.required...)
}

// canStart reports whether a leader can start the workers. It asks syncError again, because the caches of a former standby have
// to be confirmed first, and it waits until the event handlers have enqueued the initial list.
func (c *managed) canStart() bool { return c.syncError() == nil && c.scope.HandlersHaveSynced() }
