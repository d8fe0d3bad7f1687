package manager

import (
	"cmp"
	"net"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// A Manager uses two Leases. One is used for leader election. The canary writes the other Lease to
// test that watches deliver events.

// These labels are set on the leader election Lease. kubectl steadwatch uses them to find the
// leader that reconciles an object. It also uses the shard label and the labels that
// setResourceLabel adds.
const (
	managerLabel   = "steadwatch.tejo.dev/manager"
	debugPortLabel = "steadwatch.tejo.dev/debug-port"
)

func newElection(config *rest.Config, o *Options, requests *metrics.Requests) (*election.Election, error) {
	if o.DisableLeaderElection {
		return election.Disabled(), nil
	}
	config = withoutRateLimit(config)
	config.Wrap(requests.Instrument)
	config.Wrap(closeConnectionOnFailure)
	e, err := election.New(config, o.shardLease(o.Shard), o.LeaseDuration)
	if err != nil {
		return nil, err
	}
	// The error is ignored, because an empty address is allowed and Run reports an invalid address.
	_, debugPort, _ := net.SplitHostPort(o.DebugAddress)
	e.SetLabel(managerLabel, o.Name)
	e.SetLabel(debugPortLabel, debugPort)
	if o.isNamedShard() {
		e.SetLabel(apis.ShardLabel, o.Shard)
	}
	return e, nil
}

// setResourceLabel adds a label to the leader election Lease to announce that the leader reconciles
// the given resource, for example apps/deployments=reconciled. The label is written with the next
// renewal of the Lease.
func setResourceLabel(e *election.Election, resource schema.GroupVersionResource) {
	key := cmp.Or(resource.Group, "core") + "/" + resource.Resource
	// Skip an invalid label. It would make every renewal fail, and the Lease would be lost.
	if len(validation.IsQualifiedName(key)) == 0 {
		e.SetLabel(key, "reconciled")
	}
}

// newCanary returns a canary, which periodically writes a Lease and checks that a watch delivers
// the write. When the watch misses a write, all informers of factory check their caches against the
// API server.
func newCanary(config *rest.Config, o *Options, factory *shared.Factory) (*canary.Canary, error) {
	config = withoutRateLimit(config)
	config.Timeout = 0 // a timeout would close the canary's watch
	config.Wrap(closeConnectionOnFailure)
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return &canary.Canary{
		Leases:         kube.CoordinationV1().Leases(o.LeaderElectionNamespace),
		Name:           o.leaseName() + "-canary",
		Interval:       o.CanaryInterval,
		UnhealthyAfter: o.CanaryUnhealthyAfter,
		OnMissed: func() {
			for _, i := range factory.Informers() {
				i.CheckConsistency()
			}
		},
	}, nil
}

// withoutRateLimit returns a copy of config with client-side rate limiting disabled. The clients
// for Leases use it, so that their requests never wait behind the writes of controllers.
func withoutRateLimit(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.QPS, config.RateLimiter = -1, nil
	return config
}
