package manager

import (
	"context"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/dialer"
	"github.com/steadwatch/steadwatch/pkg/process/election"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

// newFactory adds controller.RecordWrites to config, and returns the informer
// factory for that cluster. Its informers do not call event handlers until this process is the
// leader.
func newFactory(config *rest.Config, options *Options, e *election.Election, o shared.FactoryOptions) *shared.Factory {
	config.Wrap(controller.RecordWrites)
	o.ShardLabelSelector = options.ShardLabelSelector()
	o.IdleTimeout = options.WatchIdleTimeout
	o.MaxResponseBytes = options.MaxResponseBytes
	o.Leader = e
	return shared.NewFactory(config, o)
}

// informerStopTimeout limits the wait for informers to exit, so that a hanging event handler cannot
// block the removal of a cluster, the release of the Lease or the exit of the process.
const informerStopTimeout = 5 * time.Second

// shutDown stops the informers of factory and waits up to informerStopTimeout for them to exit.
func shutDown(factory *shared.Factory) error {
	ctx, cancel := context.WithTimeout(context.Background(), informerStopTimeout)
	defer cancel()
	return factory.Shutdown(ctx)
}

// cluster holds the informer factory, the request metrics and the connections of a cluster that was
// added with Manager.AddCluster.
type cluster struct {
	*registration
	stop context.CancelFunc // cancels registration.ctx

	factory  *shared.Factory
	requests *metrics.RequestRecorder
	dialer   *dialer.Dialer // tracks the open connections to the cluster

	// shutdownErr is the result of shutting down the factory. It is set before the stopped channel
	// is closed.
	shutdownErr error
}

// newCluster returns a cluster without a factory. The caller must set the factory. newCluster
// modifies config, so that the cluster tracks the connections and the requests of all clients that
// are built from config.
func newCluster(ctx context.Context, name string, config *rest.Config) *cluster {
	ctx, stop := context.WithCancel(ctx)
	c := &cluster{registration: newRegistration(ctx, name), stop: stop, requests: metrics.NewRequestRecorder(name)}
	c.dialer = dialer.Install(config)
	config.Wrap(c.requests.Instrument)
	return c
}
