package manager

import (
	"flag"
	"strconv"
	"strings"
	"time"
)

// NewOptions returns Options with default values, and registers command-line flags for them in
// flags. The returned Options enable signal handling. By default, they serve the probes on :8081,
// the metrics on :8080 and the debug endpoints on 127.0.0.1:8082.
func NewOptions(name string, flags *flag.FlagSet) *Options {
	o := &Options{Name: name, HandleSignals: true}
	o.setDefaults()
	o.bindClusterFlags(flags)
	o.bindLeaseFlags(flags)
	o.bindQueueFlags(flags)
	o.bindProcessFlags(flags)
	return o
}

func (o *Options) bindClusterFlags(flags *flag.FlagSet) {
	flags.StringVar(&o.Kubeconfig, "kubeconfig", "",
		"path of a kubeconfig (default: $KUBECONFIG, ~/.kube/config or the pod's service account)")
	flags.Float64Var(&o.QPS, "kube-api-qps", 0, "client-side limit of requests per second (default: none)")
	flags.Func("namespaces", "comma-separated namespaces to watch (default: all)", func(list string) error {
		o.Namespaces = strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
		return nil
	})
	flags.StringVar(&o.Shard, "shard", "",
		"reconcile objects with this shard label, or all with * (default: those without a shard label)")
	flags.DurationVar(&o.WatchIdleTimeout, "watch-idle-timeout", 0,
		"how soon a silent watch is replaced; trades speed for requests, because each watch is reopened this often "+
			"(default: 30s, growing to 90s with the number of informers)")
}

func (o *Options) bindLeaseFlags(flags *flag.FlagSet) {
	flags.BoolFunc("leader-elect", "reconcile only while holding a Lease (default true)", func(value string) error {
		enabled, err := strconv.ParseBool(value)
		o.DisableLeaderElection = !enabled
		return err
	})
	flags.StringVar(&o.LeaderElectionNamespace, "leader-election-namespace", "",
		"namespace of the Leases (default: that of the pod or the kubeconfig)")
	flags.DurationVar(&o.LeaseDuration, "leader-elect-lease-duration", o.LeaseDuration,
		"how long a standby waits for a leader that has crashed; with 90s, a leader outlasts an API server outage of 60s")
	flags.Func("watch-canary-interval",
		"how often the leader writes a Lease that a watch has to deliver, as a `duration` (default 1m; 0: never)",
		func(value string) (err error) {
			o.CanaryInterval, err = time.ParseDuration(value)
			o.DisableCanary = o.CanaryInterval <= 0
			return err
		})
	flags.DurationVar(&o.CanaryUnhealthyAfter, "watch-canary-unhealthy-after", o.CanaryUnhealthyAfter,
		"how long the canary's writes may go unobserved before /healthz fails")
}

func (o *Options) bindQueueFlags(flags *flag.FlagSet) {
	flags.IntVar(&o.Workers, "workers", o.Workers, "concurrent reconciles for each controller")
	flags.DurationVar(&o.ReconcileTimeout, "reconcile-timeout", o.ReconcileTimeout, "deadline of one reconcile")
	flags.DurationVar(&o.RetryBaseDelay, "retry-base-delay", o.RetryBaseDelay,
		"backoff after the first error, which doubles with each further one")
	flags.DurationVar(&o.RetryMaxDelay, "retry-max-delay", o.RetryMaxDelay, "cap of the backoff after errors")
	flags.IntVar(&o.HighShare, "queue-share-high", o.HighShare,
		"share of the workers' time for objects that were created, edited or deleted")
	flags.IntVar(&o.NormalShare, "queue-share-normal", o.NormalShare,
		"share of the workers' time for objects whose children or dependencies have changed")
	flags.IntVar(&o.LowShare, "queue-share-low", o.LowShare,
		"share of the workers' time for the initial list, retries and periodic requeues")
}

func (o *Options) bindProcessFlags(flags *flag.FlagSet) {
	flags.DurationVar(&o.ShutdownTimeout, "shutdown-timeout", o.ShutdownTimeout,
		"how long shutdown waits for reconciles, which are canceled shortly before the end")
	flags.StringVar(&o.HealthAddress, "health-probe-bind-address", ":8081", "address of /healthz and /readyz (empty: off)")
	flags.StringVar(&o.MetricsAddress, "metrics-bind-address", ":8080", "address of /metrics (empty: off)")
	flags.StringVar(&o.DebugAddress, "debug-bind-address", "127.0.0.1:8082",
		"address of the live page and /debug/, without authentication (empty: off)")
}
