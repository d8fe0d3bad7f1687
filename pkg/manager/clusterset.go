package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// clusterSet holds the Manager's own cluster and the clusters that were added with AddCluster. It
// starts their informers, enables their event handlers when this process becomes the leader, and
// stops the informers. Its methods are safe for concurrent use.
type clusterSet struct {
	options  *Options
	state    *processState
	election *election.Election
	// waitForControllers waits for the stopping controllers that use the given cluster. It is
	// called before the informers of that cluster are stopped.
	waitForControllers func(cluster string)

	ownFactory  *shared.Factory
	monitor     *informer.Monitor // tracks the informers of all clusters
	ownRequests *metrics.Requests
	registry    registry[*cluster] // holds the added clusters

	// mu is held while factories are started or activated. This guarantees that the factory of a
	// concurrently added cluster is not missed. Either start and activate find the cluster in the
	// registry, or register starts and activates the factory itself.
	mu                  sync.Mutex
	isStarted, isActive bool
}

// add adds a cluster and returns its informer factory. See Manager.AddCluster for details.
func (s *clusterSet) add(ctx context.Context, name string, config *rest.Config, namespaces []string) (*shared.Factory, error) {
	config = s.options.clientConfig(config)
	c := newCluster(ctx, name, config)
	c.factory = newFactory(config, s.options, s.election, c.requests,
		shared.FactoryOptions{Cluster: name, Namespaces: namespaces, Monitor: s.monitor})

	if err := s.register(c); err != nil {
		c.stop()
		return nil, err
	}
	context.AfterFunc(c.ctx, func() { s.unregister(c) })
	return c.factory, nil
}

// register adds c to the registry. If a cluster with the same name is stopping, register first
// waits for it to stop. If the factories of the other clusters are already started or activated,
// register also starts or activates the factory of c.
func (s *clusterSet) register(c *cluster) error {
	if err := s.registry.add(s.state.stopping, c.registration, c); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The stop method reads the registry only after the shutdown has started. If the shutdown has
	// not started yet, stop will find this cluster. Otherwise stop might have missed the cluster,
	// so remove it here.
	if s.state.stopping.Err() != nil {
		s.registry.remove(c.registration)
		return errStopped
	}
	if s.isStarted {
		// The factory runs until unregister shuts it down.
		c.factory.Start(klog.NewContext(context.Background(), s.state.logger))
	}
	if s.isActive {
		c.factory.Activate()
	}
	return nil
}

// unregister stops the informers of c, closes its connections and frees its name. If controllers
// that use the cluster are also stopping, unregister first waits for their reconciles to finish.
func (s *clusterSet) unregister(c *cluster) {
	s.waitForControllers(c.name)
	// shutDown can only fail if an informer was started, so the logger is already set.
	if c.shutdownErr = shutDown(c.factory); c.shutdownErr != nil {
		s.state.logger.Error(c.shutdownErr, "Informers did not stop in time, removing the cluster anyway", "cluster", c.name)
	}
	c.dialer.Close(fmt.Errorf("cluster %s was removed", c.name))
	s.registry.remove(c.registration)
}

// factories returns the informer factories of all clusters. The factory of the Manager's own
// cluster comes first.
func (s *clusterSet) factories() []*shared.Factory {
	factories := []*shared.Factory{s.ownFactory}
	for _, c := range s.registry.list() {
		factories = append(factories, c.factory)
	}
	return factories
}

// start starts the informers of all clusters.
func (s *clusterSet) start(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, factory := range s.factories() {
		factory.Start(ctx)
	}
	s.isStarted = true
}

// activate lets the informers of all clusters start calling their event handlers. It is called when
// this process becomes the leader. If confirm is true, each cache is unusable until a consistent
// read from the API server shows that the cache is up to date.
func (s *clusterSet) activate(confirm bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if confirm {
		s.state.logger.Info("Confirming that the caches are up to date before using them")
	}
	for _, factory := range s.factories() {
		if confirm {
			factory.Confirm()
		}
		factory.Activate()
	}
	s.isActive = true
}

// stop stops the informers of all clusters and waits for them to exit. Call it only after the
// shutdown has started.
func (s *clusterSet) stop() error {
	clusters := s.registry.list()
	for _, c := range clusters {
		c.stop()
	}
	errs := []error{shutDown(s.ownFactory)}
	for _, c := range clusters {
		<-c.stopped
		errs = append(errs, c.shutdownErr)
	}
	return errors.Join(errs...)
}

// logUnusableCaches checks the caches every 30 seconds, and logs each cache that reconciles cannot
// use yet. Such a cache has not synced, or is still being checked against the API server after a
// change of leader. logUnusableCaches returns when ctx is canceled.
func (s *clusterSet) logUnusableCaches(ctx context.Context) error {
	var filters map[*informer.Informer]*logfilter.Filter
	return wait.PollUntilContextCancel(ctx, 30*time.Second, false, func(context.Context) (bool, error) {
		previous := filters
		// A new map forgets the informers that have stopped.
		filters = map[*informer.Informer]*logfilter.Filter{}
		for _, i := range s.monitor.Informers() {
			filters[i] = cmp.Or(previous[i], &logfilter.Filter{})
			logger := klog.LoggerWithValues(s.state.logger, "resource", i.String(), "namespace", i.Namespace(), "cluster", i.Cluster())
			if err := informer.SyncError(metav1.NamespaceAll, i); err != nil {
				if filters[i].Failure(err) {
					logger.Error(err, "Reconciles must wait for a cache that is not ready")
				}
			} else if _, shouldLog := filters[i].Success(); shouldLog {
				logger.Info("Reconciles no longer wait for a cache")
			}
		}
		return false, nil
	})
}

// collect sends the API request metrics of all clusters to samples.
func (s *clusterSet) collect(samples chan<- prometheus.Metric) {
	s.ownRequests.Collect(samples)
	for _, c := range s.registry.list() {
		c.requests.Collect(samples)
	}
}
