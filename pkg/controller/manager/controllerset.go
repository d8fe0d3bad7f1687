package manager

import (
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/explain"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/metrics"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// controllerSet holds the controllers of a Manager. It runs each controller from Add until the
// controller has stopped. Its methods are safe for concurrent use.
type controllerSet struct {
	options  *Options
	state    *processState
	election *election.Election
	factory  *shared.Factory // belongs to the Manager's own cluster
	debug    *explain.Handler

	registry registry[*managedController]
}

// add sets a controller up and runs it in the background. Manager.Add documents the details.
func (s *controllerSet) add(ctx context.Context, name string, o controller.Options, setup SetupFunc) error {
	c := newManagedController(ctx, name, s.options.QueueOptions(o), s.factory)
	isAdded := false
	defer func() { // deferred because setup may panic, and a caller that is a reconcile survives the panic
		if !isAdded {
			c.release()
		}
	}()

	primary := c.setUp(setup)
	if err := c.validate(primary, s.options.isNamedShard()); err != nil {
		return err
	}
	if primary != nil {
		c.otherShards = watchOtherShards(primary, s.options.Shard)
		primary.AddEventHandler(c.metrics.ConvergenceHandler())
		primary.AddEventHandler(c.pauseHandler())
	}
	done, err := s.register(c)
	if err != nil {
		return err
	}
	isAdded = true

	removeFromExplain := s.addToExplain(c, primary)
	go func() {
		s.runner().run(c)
		c.release()
		removeFromExplain()
		s.registry.remove(c.registration)
		done()
	}()
	return nil
}

func (s *controllerSet) runner() runner {
	return runner{state: s.state, election: s.election, shutdownTimeout: s.options.ShutdownTimeout}
}

// register adds a controller to the registry, once its name is free. The shutdown then waits until
// done is called.
func (s *controllerSet) register(c *managedController) (done func(), err error) {
	c.isInitial = !s.state.hasRun.Load()
	if err := s.registry.add(s.state.stopping, c.registration, c); err != nil {
		return nil, err
	}
	if done, err = s.state.addRunning(); err != nil { // the shutdown has begun in the meantime
		s.registry.remove(c.registration)
	}
	return done, err
}

// addToExplain shows a controller on the debug endpoints. It also labels the Lease, so that kubectl
// steadwatch finds this process for the objects of the controller.
func (s *controllerSet) addToExplain(c *managedController, primary Primary) (remove func()) {
	explained := explain.Controller{Queue: c.queue, Informers: c.required, ShardLease: s.options.shardLease}
	if primary != nil {
		explained.Resource, explained.Cluster = primary.Resource(), primary.Scope().Factory()
	}
	if explained.Cluster == s.factory { // the plugin looks for the Lease in the cluster of the object
		setResourceLabel(s.election, explained.Resource)
	}
	return s.debug.Add(explained)
}

// initialControllersCanStart reports whether all controllers that were added before Run can start
// their workers.
func (s *controllerSet) initialControllersCanStart() bool {
	return !slices.ContainsFunc(s.registry.list(), func(c *managedController) bool { return c.isInitial && !c.canStart() })
}

// readinessChecks returns a check for each controller that was added before Run.
func (s *controllerSet) readinessChecks() []canary.Check {
	var all []canary.Check
	for _, c := range s.registry.list() {
		if c.isInitial {
			all = append(all, canary.Check{Name: c.name, Check: c.checkReadiness})
		}
	}
	return all
}

// waitForStoppingControllers waits for the controllers that use an informer of the named cluster and are
// stopping. It gives up when the process aborts its reconciles.
func (s *controllerSet) waitForStoppingControllers(cluster string) {
	isOfCluster := func(i *informer.Informer) bool { return i.Cluster() == cluster }
	for _, c := range s.registry.list() {
		isStopping := c.isStopping() || s.state.stopping.Err() != nil
		if isStopping && slices.ContainsFunc(c.scope.Informers(), isOfCluster) {
			waitFor(s.state.aborted, c.stopped)
		}
	}
}

// collect sends the metrics of all controllers. Only the leader counts objects that are paused or
// not ready.
func (s *controllerSet) collect(samples chan<- prometheus.Metric, isLeader bool) {
	for _, c := range s.registry.list() {
		c.metrics.Collect(samples)
		metrics.CollectQueue(samples, c.queue)
		metrics.CollectShardObjects(samples, c.name, c.otherShards)
		if isLeader {
			metrics.CollectNotReady(samples, c.name, c.primary)
			metrics.CollectPaused(samples, c.name, c.primary)
		}
	}
}
