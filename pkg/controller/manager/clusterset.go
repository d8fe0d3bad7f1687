package manager

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/metrics"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// clusterSet holds the Manager's own cluster and the clusters that were added. It starts, activates
// and stops their informers. Its methods are safe for concurrent use.
type clusterSet struct {
	options  *Options
	state    *processState
	election *election.Election
	// waitForControllers is called with the name of a cluster before its informers are stopped.
	waitForControllers func(cluster string)

	ownFactory  *shared.Factory
	ownRequests *metrics.Requests
	registry    registry[*cluster] // holds the added clusters

	// mu is held while factories are started or activated. So a cluster that is added at the same
	// time is either handled by start and activate, or is brought to their state by register.
	mu                  sync.Mutex
	isStarted, isActive bool
}

// add adds a cluster and returns its factory. Manager.AddCluster documents the details.
func (s *clusterSet) add(ctx context.Context, name string, config *rest.Config, namespaces []string) (*shared.Factory, error) {
	config = s.options.clientConfig(config)
	c := newCluster(ctx, name, config)
	config.Wrap(controller.RecordWrites)
	config.Wrap(s.election.RejectNonLeaderWrites)
	c.factory = newFactory(config, s.options, shared.FactoryOptions{Cluster: name, Namespaces: namespaces, Monitor: s.ownFactory.Monitor()})

	if err := s.register(c); err != nil {
		c.stop()
		return nil, err
	}
	context.AfterFunc(c.ctx, func() { s.unregister(c) })
	return c.factory, nil
}

// register adds a cluster to the registry, once its name is free. If the other factories have been
// started or activated, register does the same with the factory of the cluster.
func (s *clusterSet) register(c *cluster) error {
	if err := s.registry.add(s.state.stopping, c.registration, c); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// stop lists the registry only after the shutdown has begun. If the shutdown has not begun by
	// now, stop will find this cluster. Otherwise stop may have missed it.
	if s.state.stopping.Err() != nil {
		s.registry.remove(c.registration)
		return errStopped
	}
	if s.isStarted {
		c.factory.Start(klog.NewContext(context.Background(), s.state.logger)) // runs until unregister
	}
	if s.isActive {
		c.factory.Activate()
	}
	return nil
}

// unregister stops the informers of a cluster, closes its connections and frees its name. It first
// waits for the reconciles of the controllers that use the cluster and are stopping too.
func (s *clusterSet) unregister(c *cluster) {
	s.waitForControllers(c.name)
	if c.shutdownErr = shutDown(c.factory); c.shutdownErr != nil { // then an informer has run, so the logger is set
		s.state.logger.Error(c.shutdownErr, "Removing a cluster without waiting for its informers", "cluster", c.name)
	}
	c.dialer.CloseAll()
	s.registry.remove(c.registration)
}

// factories returns the factory of each cluster, beginning with the Manager's own.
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

// activate makes the informers of all clusters call their event handlers. If confirm is true, each
// cache can be used only after a consistent read has confirmed it.
func (s *clusterSet) activate(confirm bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if confirm {
		s.state.logger.Info("Confirming the caches before they are used")
	}
	for _, factory := range s.factories() {
		if confirm {
			factory.Confirm()
		}
		factory.Activate()
	}
	s.isActive = true
}

// stop stops the informers of all clusters, and waits for them. It must not be called before the
// shutdown has begun.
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

// logUnusableCaches logs each cache that has not synced or is not confirmed, twice a minute, until
// ctx is canceled.
func (s *clusterSet) logUnusableCaches(ctx context.Context) error {
	logger := s.state.logger
	return wait.PollUntilContextCancel(ctx, 30*time.Second, false, func(context.Context) (bool, error) {
		for _, i := range s.ownFactory.Monitor().Informers() {
			if err := informer.SyncError(metav1.NamespaceAll, i); err != nil {
				logger.Error(err, "Objects wait for a cache", "resource", i.String(), "namespace", i.Namespace(), "cluster", i.Cluster())
			}
		}
		return false, nil
	})
}

// collect sends the metrics of the requests to all clusters.
func (s *clusterSet) collect(samples chan<- prometheus.Metric) {
	s.ownRequests.Collect(samples)
	for _, c := range s.registry.list() {
		c.requests.Collect(samples)
	}
}
