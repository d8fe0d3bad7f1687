package manager

import (
	"cmp"
	"context"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/dialer"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// newFactory returns the informer factory for a cluster. Its informers do not call event handlers
// until clusterSet.activate is called.
//
// A write of a controller passes through these RoundTrippers, from its clientset to the API server:
//
//  1. informer.StrictReadYourWrites shows the result to the listers.
//  2. Package shared limits the size of the response.
//  3. Election.RejectNonLeaderWrites refuses the write unless this process leads.
//  4. controller.RecordWrites attributes the write to its reconcile, to detect hot loops.
//  5. Requests.Instrument counts the request for the metrics.
//
// Factory.ClientConfig adds the first two. newFactory adds the others to config, and sets
// config.Timeout to one minute if it is unset.
func newFactory(config *rest.Config, options *Options, e *election.Election, requests *metrics.Requests,
	o shared.FactoryOptions) *shared.Factory {
	config.Wrap(requests.Instrument)
	config.Wrap(controller.RecordWrites)
	config.Wrap(e.RejectNonLeaderWrites)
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
// modifies config, so that the cluster tracks the connections of all clients that are built from
// config.
func newCluster(ctx context.Context, name string, config *rest.Config) *cluster {
	ctx, stop := context.WithCancel(ctx)
	c := &cluster{registration: newRegistration(ctx, name), stop: stop, requests: metrics.NewRequests(name)}
	c.dialer = dialer.Install(config)
	return c
}
