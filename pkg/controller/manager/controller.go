package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/explain"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/metrics"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// cancelGracePeriod is the last part of Options.ShutdownTimeout, in which canceled reconciles have to return.
const cancelGracePeriod = 5 * time.Second

// SetupFunc requests a controller's informers from its scope, connects them to its queue, and returns the primary informers
// and the reconcile function.
//
// A key is reconciled only after all informers that the setup has requested have synced for its namespace, and are confirmed.
// A reconcile may request further ones from the scope. Those hold up nothing: until they have synced, their listers fail.
type SetupFunc func(*informer.Scope, *controller.Queue) (Primary, controller.ReconcileFunc)

// Primary is the *informer.Shared of the objects that a controller's keys name. Explain and the metrics of objects read it.
// For the controller to run with --shard, it must be Sharded. It is nil if the keys name something outside Kubernetes.
type Primary interface {
	Resource() schema.GroupVersionResource
	Options() informer.Options
	Scope() *informer.Scope
	Informers() []*informer.Informer
	AddEventHandler(cache.ResourceEventHandler)
}

// managed is a controller that was added: a scope and a queue. It does not change after Add, except for hasSynced.
type managed struct {
	*lifetime // with the context of Add

	scope     *informer.Scope
	endScope  context.CancelFunc
	queue     *controller.Queue
	reconcile controller.ReconcileFunc
	metrics   *metrics.Controller

	required    []*informer.Informer // the primary ones, and then the others that the setup has requested
	primary     []*informer.Informer // one for each namespace
	otherShards []*informer.Informer // nil unless this process is the default shard

	isInitial bool        // it was added before Run, so the process is not ready until it has synced
	hasSynced atomic.Bool // at some time
}

// Add adds a controller, which runs while this process is the leader, until ctx is canceled or the Manager shuts down. Its
// running reconciles may then finish, as at a shutdown. After that its scope ends, and its metrics and its page are gone.
//
// Add calls setup at once. It fails, and leaves nothing behind, if the setup has made an invalid request, if the Manager has
// stopped, if ctx is canceled, or if name is in use. name labels the controller's metrics and logs. If a controller of that name
// is just stopping, Add waits for its reconciles. So to replace one, cancel its context and add the new one, but not from one of
// its own reconciles, which would wait for itself.
//
// In a reconcile, derive ctx from the Context of your scope. That of the reconcile ends with it.
func (m *Manager) Add(ctx context.Context, name string, o controller.Options, setup SetupFunc) error {
	c := &managed{lifetime: newLifetime(ctx, name), metrics: metrics.NewController(name)}
	scopeCtx, endScope := context.WithCancel(context.WithoutCancel(ctx)) // the scope outlives the last reconcile
	c.scope, c.endScope = m.factory.NewScope(scopeCtx), endScope
	c.queue = controller.NewQueue(name, c.metrics.Instrument(m.options.QueueOptions(o)))
	isAdded := false
	defer func() { // also if setup panics, which a reconcile survives
		if !isAdded {
			c.release()
		}
	}()

	var primary Primary
	primary, c.reconcile = setup(c.scope, c.queue)
	if primary != nil {
		c.primary = primary.Informers()
	}
	// Explain takes the first informers of a resource for the primary ones, which may also come from another scope.
	secondary := slices.DeleteFunc(c.scope.Informers(), func(i *informer.Informer) bool { return slices.Contains(c.primary, i) })
	c.required = slices.Concat(c.primary, secondary)
	if err := m.validate(c, primary); err != nil {
		return fmt.Errorf("add controller %s: %w", name, err)
	}
	explained := explain.Controller{Queue: c.queue, Informers: c.required, ShardLease: m.options.shardLease}
	if primary != nil {
		c.otherShards = m.watchOtherShards(primary)
		primary.AddEventHandler(c.metrics.ConvergenceHandler())
		explained.Resource, explained.Cluster = primary.Resource(), primary.Scope().Factory()
	}

	if err := m.register(c); err != nil {
		return fmt.Errorf("add controller %s: %w", name, err)
	}
	isAdded = true
	if primary != nil && primary.Scope().Factory() == m.factory {
		advertise(m.election, primary.Resource())
	}
	removePage := m.debug.Add(explained)
	go func() {
		defer m.unregister(c)
		defer removePage()
		defer c.release()
		m.runController(c)
	}()
	return nil
}

func (m *Manager) validate(c *managed, primary Primary) error {
	errs := []error{c.scope.Err(), c.queue.Validate()}
	if c.reconcile == nil {
		errs = append(errs, errors.New("its setup returns no reconcile function"))
	}
	if m.options.isNamedShard() && (primary == nil || !primary.Options().Sharded) {
		err := errors.New("with --shard, its primary informer needs Options.Sharded, or every shard would reconcile every object")
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// release ends the scope and shuts the queue down.
func (c *managed) release() {
	c.endScope()
	c.queue.ShutDown()
}

// register adds a controller to the Manager, once its name is free. Run then waits until unregister is called.
func (m *Manager) register(c *managed) error {
	if err := m.controllerNames.reserve(m.stopping, c.lifetime); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopping.Err() != nil { // checked again under the lock, because Run may be waiting already
		m.controllerNames.release(c.lifetime)
		return errStopped
	}
	c.isInitial = !m.hasRun
	m.controllers = append(m.controllers, c)
	m.running.Add(1)
	return nil
}

func (m *Manager) unregister(c *managed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.controllers = slices.DeleteFunc(m.controllers, func(other *managed) bool { return other == c })
	m.controllerNames.release(c.lifetime)
	m.running.Done()
}

func (m *Manager) listControllers() []*managed {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.controllers)
}

// runController waits until the controller can start, starts reconciles until it is to stop, and waits for them.
func (m *Manager) runController(c *managed) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(m.stopping, cancel)()

	if !waitFor(ctx, m.started) || !poll(ctx, func() bool { return c.syncError() == nil }) {
		return
	}
	c.hasSynced.Store(true)
	if !waitFor(ctx, m.leading) || !poll(ctx, c.canStart) {
		return
	}

	// Reconciles are canceled if the Lease is lost, or if they are still running shortly before the timeout.
	aborted, abort := context.WithCancel(m.aborted)
	defer abort()
	context.AfterFunc(ctx, func() {
		timeout := m.options.ShutdownTimeout
		select {
		case <-aborted.Done():
		case <-time.After(timeout - min(cancelGracePeriod, timeout/2)):
			abort()
		}
	})

	m.logger.Info("Caches have synced, starting workers", "controller", c.queue.Name)
	err := c.queue.Run(klog.NewContext(ctx, m.logger), func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(aborted, cancel)()
		return m.reconcile(ctx, c, key)
	})
	if err != nil {
		m.fail(err)
	}
}

// reconcile calls the controller's own function if that is safe.
func (m *Manager) reconcile(ctx context.Context, c *managed, key cache.ObjectName) (controller.Result, error) {
	if !m.election.IsLeader() { // after the process was suspended, a worker may wake up before lead does
		return controller.Result{}, election.ErrLeaseLost
	}
	if err := informer.SyncError(key.Namespace, c.required...); err != nil {
		return controller.Result{RequeueAfter: time.Second, Reason: err.Error()}, nil
	}
	return c.reconcile(ctx, key)
}

// syncError is nil once the caches of any one namespace have synced. A namespace that was deleted, or that lacks a
// RoleBinding, must neither hold up the others nor block a rollout of this process.
func (c *managed) syncError() error {
	for _, i := range c.required {
		if i.Namespace() != corev1.NamespaceAll && i.SyncError() == nil && informer.SyncError(i.Namespace(), c.required...) == nil {
			return nil
		}
	}
	return informer.SyncError(corev1.NamespaceAll, c.required...)
}

// canStart is for a leader, whose caches have to be confirmed too.
func (c *managed) canStart() bool { return c.syncError() == nil && c.scope.HandlersHaveSynced() }

func (m *Manager) initialControllersCanStart() bool {
	return !slices.ContainsFunc(m.listControllers(), func(c *managed) bool { return c.isInitial && !c.canStart() })
}

// waitFor returns true once a channel is closed, or false if ctx is canceled first.
func waitFor(ctx context.Context, closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	case <-ctx.Done():
		return false
	}
}
