package manager

import (
	"cmp"
	"context"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/dialer"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// newFactory returns an informer factory with the options that are the same for all clusters. Its
// informers do not call event handlers until clusterSet.activate is called. newFactory also sets
// config.Timeout to one minute if it is unset.
func newFactory(config *rest.Config, options *Options, o shared.FactoryOptions) *shared.Factory {
	// The API server uses the same timeout. Without a timeout, a lost response would block a
	// worker.
	config.Timeout = cmp.Or(config.Timeout, time.Minute)
	o.ShardLabelSelector = options.shardSelector()
	o.IdleTimeout = options.WatchIdleTimeout
	o.MaxResponseBytes = options.MaxResponseBytes
	o.Standby = true
	return shared.NewFactory(config, o)
}

// shutDown stops the informers of factory and waits up to cancelGracePeriod for them to exit. The
// wait is limited so that a hanging event handler cannot block the removal of a cluster, the
// release of the Lease or the exit of the process.
func shutDown(factory *shared.Factory) error {
	ctx, cancel := context.WithTimeout(context.Background(), cancelGracePeriod)
	defer cancel()
	return factory.Shutdown(ctx)
}

// cluster holds the informer factory, the request metrics and the connections of a cluster that was
// added with Manager.AddCluster.
type cluster struct {
	*registration
	stop context.CancelFunc // cancels registration.ctx

	factory  *shared.Factory
	requests *metrics.Requests
	dialer   *dialer.Dialer // tracks the open connections to the cluster

	// shutdownErr is the result of shutting down the factory. It is set before the stopped channel
	// is closed.
	shutdownErr error
}

// newCluster returns a cluster without a factory. The caller must set the factory. newCluster
// modifies config, so that the cluster tracks the connections and counts the requests of all
// clients that are built from config.
func newCluster(ctx context.Context, name string, config *rest.Config) *cluster {
	ctx, stop := context.WithCancel(ctx)
	c := &cluster{registration: newRegistration(ctx, name), stop: stop, requests: metrics.NewRequests(name)}
	c.dialer = dialer.Install(config)
	config.Wrap(c.requests.Instrument)
	return c
}
