package manager

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// Options configures a Manager. Only Name is required. For every other field, the zero value
// selects the default.
//
// If your program only runs a Manager, create the Options with NewOptions. It also binds the
// command-line flags, and enables the HTTP endpoints and signal handling. NewOptions fills in the
// defaults at once, so a flag such as --workers=0 is an error.
type Options struct {
	// Name is used in the names of the Leases, as the source of Events, and in the user agent. It
	// must be a DNS label.
	Name string
	// Version appears in the user agent, the log and the metrics. The default is the version that
	// "go build" takes from Git, which names the tag or the commit. Without Git, it is "dev".
	Version string

	// Config is the client config for the API server. Its user agent and timeout are kept if they
	// are set. Its rate limit is also kept, unless QPS is positive. If Config is nil, it is loaded
	// from Kubeconfig.
	Config *rest.Config
	// Kubeconfig is the path of a kubeconfig file. If it is empty, the loading rules of kubectl
	// apply, which fall back to the pod's service account.
	Kubeconfig string
	// QPS limits the combined requests per second of all clients of a cluster, with a burst of
	// twice that number. Informers, leader election and the canary are exempt. The default is the
	// limit of Config. If Config sets no limit, requests are not limited, because API Priority and
	// Fairness protects the API server.
	QPS float64
	// MaxResponseBytes limits the size of a response to the controllers' clients. The default is
	// 8 MiB. See shared.FactoryOptions.MaxResponseBytes.
	MaxResponseBytes int64

	// Namespaces lists the namespaces that informers of namespaced resources watch. The default is
	// all namespaces.
	Namespaces []string
	// Shard restricts this process to the objects whose apis.ShardLabel label has this value.
	// The default, "", selects the objects without that label. "*" selects all objects. Any other
	// value must be a DNS label that does not end in "-canary".
	//
	// Only the informers that set shared.Options.Sharded are restricted. After an object moves to
	// another shard, their listers return NotFound for it.
	Shard string

	// WatchIdleTimeout is the informer.Options.IdleTimeout of all informers. If it is set,
	// it must be at least 3 seconds. If it is 0, the informers use their built-in default.
	WatchIdleTimeout time.Duration

	// DisableLeaderElection lets this process reconcile and write without holding a Lease. You must
	// then make sure that only one replica runs.
	DisableLeaderElection bool
	// LeaderElectionNamespace is the namespace of the Leases. The default is the namespace of the
	// pod or of the kubeconfig.
	LeaderElectionNamespace string
	// LeaseDuration is how long the other replicas wait before they take over from a leader that no
	// longer renews its Lease. It must be a whole number of seconds, and at least 5 seconds. The
	// default is 30 seconds, which allows each request for the Lease to take up to 8 seconds.
	//
	// A leader that cannot renew the Lease stops 5 seconds before the Lease expires, or after two
	// thirds of LeaseDuration if that is later. A longer duration therefore lets the leader survive
	// a longer outage of the API server.
	LeaseDuration time.Duration
	// DisableCanary turns off the canary, which periodically writes a second Lease to test that
	// watches deliver events.
	DisableCanary bool
	// CanaryInterval is the time between the writes of the canary. The default is 1 minute.
	// CanaryUnhealthyAfter is how long the canary's watch can miss these writes before /healthz
	// fails. It must be at least twice CanaryInterval. If it is 0, New sets it to five times
	// CanaryInterval. NewOptions sets it to 5 minutes. See canary.Canary.
	CanaryInterval, CanaryUnhealthyAfter time.Duration

	// The following queue settings apply to each controller that leaves them unset in its
	// controller.Options. See docs/reference/queue.md.
	Workers                          int           // default: 5
	WorkersPerNamespace              int           // default: all workers but one
	ReconcileTimeout                 time.Duration // default: 15 minutes
	RetryBaseDelay, RetryMaxDelay    time.Duration // defaults: 100 milliseconds and 30 seconds
	HighShare, NormalShare, LowShare int           // defaults: 16, 4 and 1

	// ShutdownTimeout is how long Run waits for reconciles and tasks during the shutdown. Run
	// cancels the remaining reconciles 5 seconds before the timeout, or after half of the timeout
	// if that is later. The default is 30 seconds.
	ShutdownTimeout time.Duration

	// HandleSignals makes Run start the shutdown on SIGTERM or SIGINT. A second signal then kills
	// the process.
	HandleSignals bool

	// HealthAddress, MetricsAddress and DebugAddress are the TCP addresses on which Run serves the
	// probes, the metrics and the debug endpoints. The address "" or "0" disables that server.
	HealthAddress, MetricsAddress, DebugAddress string

	// hasDefaults is true once the defaults are filled in.
	hasDefaults bool
}

// withDefaults returns a copy of o with its unset fields defaulted.
func (o *Options) withDefaults() *Options {
	o = new(*o)
	if o.hasDefaults {
		return o
	}
	o.hasDefaults = true
	o.Version = cmp.Or(o.Version, buildVersion())
	o.MaxResponseBytes = cmp.Or(o.MaxResponseBytes, shared.DefaultMaxResponseBytes)
	o.LeaseDuration = cmp.Or(o.LeaseDuration, 30*time.Second)
	o.CanaryInterval = cmp.Or(o.CanaryInterval, time.Minute)
	o.CanaryUnhealthyAfter = cmp.Or(o.CanaryUnhealthyAfter, 5*o.CanaryInterval)
	o.Workers = cmp.Or(o.Workers, controller.DefaultWorkers)
	o.ReconcileTimeout = cmp.Or(o.ReconcileTimeout, controller.DefaultReconcileTimeout)
	o.RetryBaseDelay = cmp.Or(o.RetryBaseDelay, controller.DefaultBaseDelay)
	o.RetryMaxDelay = cmp.Or(o.RetryMaxDelay, controller.DefaultMaxDelay)
	o.HighShare = cmp.Or(o.HighShare, controller.DefaultHighShare)
	o.NormalShare = cmp.Or(o.NormalShare, controller.DefaultNormalShare)
	o.LowShare = cmp.Or(o.LowShare, controller.DefaultLowShare)
	o.ShutdownTimeout = cmp.Or(o.ShutdownTimeout, 30*time.Second)
	return o
}

// Sharding works the same way as in Flux. Objects are assigned to shards by a label, and the API
// server filters them with a label selector. Each shard is a separate Deployment with its own
// Leases. Shards do not coordinate with each other. To move an object to another shard, change its
// label.

// allShards is the value of Options.Shard that selects all objects, regardless of their shard
// label.
const allShards = "*"

func (o *Options) isNamedShard() bool { return o.Shard != "" && o.Shard != allShards }

func (o *Options) leaseName() string {
	if o.isNamedShard() {
		return o.Name + "-shard-" + o.Shard
	}
	return o.Name
}

// shardLease returns the namespace and name of the leader election Lease for the given shard.
func (o *Options) shardLease(shard string) cache.ObjectName {
	other := Options{Name: o.Name, Shard: shard}
	return cache.NewObjectName(o.LeaderElectionNamespace, other.leaseName())
}

// shardSelector returns the label selector that matches the objects of this process's shard.
func (o *Options) shardSelector() string {
	switch o.Shard {
	case allShards:
		return ""
	case "":
		return "!" + apis.ShardLabel
	}
	return apis.ShardLabel + "=" + o.Shard
}

// QueueOptions returns a copy of a controller's own options, with the unset fields filled in from
// o. Manager.Add calls it for every controller. If own.RateLimiter is nil, the controller gets
// exponential backoff from o.RetryBaseDelay up to o.RetryMaxDelay.
func (o *Options) QueueOptions(own controller.Options) controller.Options {
	o = o.withDefaults()
	own.Workers = cmp.Or(own.Workers, o.Workers)
	own.WorkersPerNamespace = cmp.Or(own.WorkersPerNamespace, o.WorkersPerNamespace)
	own.ReconcileTimeout = cmp.Or(own.ReconcileTimeout, o.ReconcileTimeout)
	if own.RateLimiter == nil {
		own.RateLimiter = controller.NewCappedRateLimiter[cache.ObjectName](o.RetryBaseDelay, o.RetryMaxDelay)
	}
	own.Shares = map[controller.Priority]int{
		controller.PriorityHigh:   cmp.Or(own.Shares[controller.PriorityHigh], o.HighShare),
		controller.PriorityNormal: cmp.Or(own.Shares[controller.PriorityNormal], o.NormalShare),
		controller.PriorityLow:    cmp.Or(own.Shares[controller.PriorityLow], o.LowShare),
	}
	return own
}

// loadConfig returns the client config for the Manager's own cluster. It uses o.Config if that is
// set, and loads the kubeconfig otherwise. In both cases it applies the defaults of clientConfig.
// It also sets o.LeaderElectionNamespace if that field is empty.
func (o *Options) loadConfig() (*rest.Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = o.Kubeconfig
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil)
	// The error is ignored. There is no namespace without a kubeconfig or a pod, and ClientConfig
	// below reports all other errors.
	namespace, _, _ := loader.Namespace()
	o.LeaderElectionNamespace = cmp.Or(o.LeaderElectionNamespace, namespace, "default")
	if o.Config != nil {
		return o.clientConfig(o.Config), nil
	}
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("load --kubeconfig: %w", err)
	}
	return o.clientConfig(config), nil
}

// clientConfig returns a copy of config with the Manager's default user agent and its rate limit
// applied. It is used for the Manager's own cluster and for added clusters.
func (o *Options) clientConfig(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.UserAgent = cmp.Or(config.UserAgent, o.Name+"/"+o.Version)
	// The default is no limit, instead of client-go's 5 requests per second.
	config.QPS = cmp.Or(config.QPS, -1)
	if o.QPS > 0 {
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(float32(o.QPS), max(int(2*o.QPS), 1))
	}
	return config
}
