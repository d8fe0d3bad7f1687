package manager

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// cancelGracePeriod is the last part of Options.ShutdownTimeout, in which canceled reconciles have to return.
const cancelGracePeriod = 5 * time.Second

// lead runs the controllers and tasks until ctx is canceled, and then waits for them. If the Lease is lost, it cancels
// them and returns at once. shutDown must cancel ctx.
func (m *Manager) lead(ctx context.Context, shutDown context.CancelFunc) error {
	defer shutDown()
	reconcileCtx, cancelReconciles := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelReconciles()

	var running sync.WaitGroup
	failures := make(chan error, len(m.tasks)+len(m.controllers))
	start := func(task func(context.Context) error) {
		running.Go(func() {
			if err := task(ctx); err != nil && ctx.Err() == nil {
				failures <- err
			}
		})
	}
	running.Go(func() { m.logUnusableCaches(ctx) })
	for _, task := range m.tasks {
		start(task)
	}
	for _, c := range m.controllers {
		start(func(ctx context.Context) error { return m.runController(ctx, reconcileCtx, c) })
	}

	var failure error
	select {
	case <-m.election.lock.lost:
		return errLeaseLost
	case failure = <-failures:
		shutDown()
	case <-ctx.Done():
	}
	return errors.Join(failure, m.drain(&running, cancelReconciles))
}

// logUnusableCaches names each cache that has not synced or is not confirmed, twice a minute until there is none.
func (m *Manager) logUnusableCaches(ctx context.Context) {
	_ = wait.PollUntilContextCancel(ctx, 30*time.Second, false, func(context.Context) (bool, error) { // fails only on shutdown
		allUsable := true
		for _, i := range m.factory.Informers() {
			if err := i.SyncError(); err != nil {
				klog.FromContext(ctx).Error(err, "Objects wait for a cache", "resource", i.String(), "namespace", i.Namespace())
				allUsable = false
			}
		}
		return allUsable, nil
	})
}

// drain waits for the controllers and tasks during the shutdown, while the Lease is still renewed.
func (m *Manager) drain(running *sync.WaitGroup, cancelReconciles context.CancelFunc) error {
	timeout := m.options.ShutdownTimeout
	cancelTimer := time.AfterFunc(timeout-min(cancelGracePeriod, timeout/2), cancelReconciles)
	defer cancelTimer.Stop()
	ended := make(chan struct{})
	go func() {
		running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-m.election.lock.lost:
		return errLeaseLost
	case <-time.After(timeout):
		m.election.lock.abandon() // the next leader has to wait for the expiry, by when this process has exited
		return errors.New("reconciles or tasks are still running after --shutdown-timeout")
	}
}

// runController starts reconciles until ctx is canceled, and waits for them. Only reconcileCtx cancels those that run.
func (m *Manager) runController(ctx, reconcileCtx context.Context, c *managed) error {
	synced := func(context.Context) (bool, error) { return m.syncError(c) == nil, nil }
	if err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, synced); err != nil {
		return err
	}
	for _, i := range c.primary {
		m.metrics.observeConvergence(c.queue.Name, i)
	}
	if err := c.factory.Start(ctx); err != nil { // only now, so that the queue of a standby stays empty
		return err
	}
	klog.FromContext(ctx).Info("Caches have synced, starting workers", "controller", c.queue.Name)
	return c.queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		if !m.election.isLeader() { // after the process was suspended, a worker may wake up before lead does
			return controller.Result{}, errLeaseLost
		}
		if err := c.factory.SyncError(key.Namespace); err != nil {
			return controller.Result{RequeueAfter: time.Second, Reason: err.Error()}, nil
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stop := context.AfterFunc(reconcileCtx, cancel)
		defer stop()
		return c.reconcile(ctx, key)
	})
}
