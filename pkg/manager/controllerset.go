package manager

import (
	"context"
	"errors"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager/explain"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// controllerSet holds the controllers of a Manager. It runs each controller in a goroutine, and
// removes the controller after it stops. Its methods are safe for concurrent use.
type controllerSet struct {
	options  *Options
	state    *processState
	election *election.Election
	factory  *shared.Factory // the factory of the Manager's own cluster
	debug    *explain.Handler
	events   record.EventRecorder

	registry registry[*managedController]
}

// add sets up a controller and runs it in the background. See Manager.Add for details.
func (s *controllerSet) add(ctx context.Context, name string, o controller.Options, setup SetupFunc) error {
	c := newManagedController(ctx, name, s.options.QueueOptions(o), s.factory)
	isAdded := false
	// Clean up in a deferred call, because setup can panic. If Add was called from a reconcile, the
	// panic is recovered and the process keeps running.
	defer func() {
		if !isAdded {
			c.release()
		}
	}()

	primary, err := c.setUp(setup, s.options, s.events)
	if err != nil {
		return err
	}
	done, err := s.register(c)
	if err != nil {
		return err
	}
	removeFromExplain, err := s.addToExplain(c, primary)
	if err != nil {
		s.registry.remove(c.registration)
		done()
		return err
	}
	isAdded = true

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

// register adds c to the registry. If a controller with the same name is stopping, register first
// waits for it to stop. The caller must call done after c has stopped, because the shutdown waits
// for that call.
func (s *controllerSet) register(c *managedController) (done func(), err error) {
	c.isInitial = !s.state.hasRun.Load()
	if err := s.registry.add(s.state.stopping, c.registration, c); err != nil {
		return nil, err
	}
	// addRunning fails if the shutdown started in the meantime.
	if done, err = s.state.addRunning(); err != nil {
		s.registry.remove(c.registration)
	}
	return done, err
}

// addToExplain makes a controller visible on the debug endpoints until remove is called. It also
// labels the leader election Lease with the controller's resource, so that kubectl steadwatch can
// find the process that reconciles an object.
func (s *controllerSet) addToExplain(c *managedController, primary Primary) (remove func(), err error) {
	explained := explain.Target{
		Queue:          c.queue,
		Informers:      c.required,
		ShardLease:     s.options.shardLease,
		Pausable:       c.isPausable,
		NeedsReconcile: c.progress.NeedsReconcile,
	}
	if primary != nil {
		explained.Resource, explained.Cluster = primary.Resource(), primary.Scope().Factory()
	}
	if remove, err = s.debug.Add(explained); err != nil {
		return nil, err
	}
	// Only label the Lease for resources of the Manager's own cluster, because kubectl steadwatch
	// looks for the Lease in the cluster that contains the object.
	if explained.Cluster == s.factory {
		setResourceLabel(s.election, explained.Resource)
	}
	return remove, nil
}

// initialControllersCanStart reports whether all controllers that were added before Run can start
// their workers.
func (s *controllerSet) initialControllersCanStart() bool {
	return !slices.ContainsFunc(s.registry.list(), func(c *managedController) bool { return c.isInitial && !c.canStart() })
}

// readinessChecks returns one readiness check for each controller that was added before Run.
func (s *controllerSet) readinessChecks() []canary.Check {
	var all []canary.Check
	for _, c := range s.registry.list() {
		if c.isInitial {
			all = append(all, canary.Check{Name: c.name, Check: c.checkReadiness})
		}
	}
	return all
}

// checkLiveness returns an error if the reconciles of a controller appear to be deadlocked.
func (s *controllerSet) checkLiveness() (err error) {
	for _, c := range s.registry.list() {
		err = errors.Join(err, c.checkLiveness())
	}
	return err
}

// waitForStoppingControllers waits for stopping controllers to finish. It only considers
// controllers that use an informer of the given cluster. It returns early if the Manager cancels
// all running reconciles, for example because the Lease is lost, and after ShutdownTimeout.
func (s *controllerSet) waitForStoppingControllers(cluster string) {
	ctx, cancel := context.WithTimeout(s.state.aborted, s.options.ShutdownTimeout)
	defer cancel()
	isOfCluster := func(i *informer.Informer) bool { return i.Cluster() == cluster }
	for _, c := range s.registry.list() {
		isStopping := c.isStopping() || s.state.stopping.Err() != nil
		if isStopping && slices.ContainsFunc(c.scope.Informers(), isOfCluster) {
			waitFor(ctx, c.stopped)
		}
	}
}

// collect sends the metrics of all controllers to samples. If isLeader is true, it also counts the
// objects that are paused or not ready.
func (s *controllerSet) collect(samples chan<- prometheus.Metric, isLeader bool) {
	for _, c := range s.registry.list() {
		c.metrics.Collect(samples)
		metrics.CollectQueue(samples, c.queue)
		metrics.CollectShardObjects(samples, c.name, c.otherShards)
		if isLeader {
			metrics.CollectNotReady(samples, c.name, c.primary, c.isPausable)
		}
		if isLeader && c.isPausable {
			metrics.CollectPaused(samples, c.name, c.primary)
		}
	}
}
