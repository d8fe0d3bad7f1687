package election

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// MinLeaseDuration is the shortest supported Lease duration. It leaves more than a second between
// the leader's renew deadline and the expiry of the Lease. This margin is needed because the other
// replicas compare renewal times in whole seconds, so they can consider the Lease expired up to a
// second early.
const MinLeaseDuration = 5 * time.Second

// DefaultLeaseDuration is the default of Options.LeaseDuration.
const DefaultLeaseDuration = 30 * time.Second

// Options configures an Election.
type Options struct {
	// Lease is the namespace and name of the Lease. The process needs permission to get, create and
	// update the Lease.
	Lease cache.ObjectName
	// LeaseDuration is how long a standby waits before it takes over from a leader that no longer
	// renews the Lease. It must be a whole number of seconds, and at least MinLeaseDuration. The
	// leader stops 5 seconds earlier, or after two thirds of LeaseDuration if that is later.
	LeaseDuration time.Duration
	// Selection describes which objects this process reconciles, such as "--namespaces=a,b". All
	// processes that share a Lease must have the same Selection, because only one of them works. A
	// standby logs an error while the leader has another Selection. "" disables this check.
	Selection string
	// ShutdownTimeout is how long Run waits for its tasks after it has canceled them. The default
	// is 30 seconds, as in runner.Options.
	ShutdownTimeout time.Duration
	// Disabled makes this process the leader from the start, without a Lease.
	Disabled bool
}

// leaseTiming holds the intervals and timeouts that are derived from the Lease duration.
type leaseTiming struct {
	// renewDeadline is how long the leader continues after its last successful renewal.
	renewDeadline time.Duration
	// retryPeriod is the time between renewals, and between attempts to acquire the Lease.
	retryPeriod time.Duration
	// requestTimeout is short enough that the leader keeps the Lease even if two requests hang.
	requestTimeout time.Duration
	// yieldPeriod is how long a standby needs to acquire a free Lease. With client-go's jitter, a
	// standby tries at least every 2.2 retry periods. Three periods also leave the standby time to
	// read and update the Lease.
	yieldPeriod time.Duration
}

// timingFor returns the timing for a Lease of the given duration. For 15 seconds, it returns the
// values that Kubernetes components use: a renew deadline of 10 seconds and a retry period of 2
// seconds. For a shorter Lease, both values are scaled down. For a longer Lease, the retry period
// stays at 2 seconds, so that a released Lease is taken over just as quickly.
func timingFor(leaseDuration time.Duration) leaseTiming {
	renewDeadline := leaseDuration - min(leaseDuration/3, 5*time.Second)
	retryPeriod := min(renewDeadline/5, 2*time.Second)
	return leaseTiming{
		renewDeadline:  renewDeadline,
		retryPeriod:    retryPeriod,
		yieldPeriod:    3 * retryPeriod,
		requestTimeout: min(renewDeadline/3, 10*time.Second).Truncate(time.Millisecond),
	}
}

// Election acquires and renews a Lease for this process, and runs the work that only the leader may
// do. It is safe for concurrent use.
type Election struct {
	elector         *leaderelection.LeaderElector // nil if the election is disabled
	fence           *Fence
	lease           *leaseClient
	leaseName       cache.ObjectName
	lockFile        *lockFile
	leaseDuration   time.Duration
	shutdownTimeout time.Duration
	elected         chan struct{}

	hasStarted    atomic.Bool
	shutdownStart atomic.Pointer[time.Time]
	latestFailure atomic.Pointer[livenessFailure]
}

// New returns an Election. This process identifies itself as "<host name>_<UUID>". New sends no
// request. It returns an error if config or o is invalid, or if the host name cannot be determined.
//
// New builds its client with [NewLeaseClient].
func New(config *rest.Config, o Options) (*Election, error) {
	e := &Election{
		lease:           &leaseClient{selection: o.Selection, labels: map[string]string{}},
		leaseName:       o.Lease,
		leaseDuration:   cmp.Or(o.LeaseDuration, DefaultLeaseDuration),
		shutdownTimeout: cmp.Or(o.ShutdownTimeout, 30*time.Second),
		elected:         make(chan struct{}),
	}
	if o.Disabled {
		e.fence = NewFence(nil, 0)
		e.fence.isDisabled = true
		close(e.elected)
		return e, nil
	}
	if o.Lease.Namespace == "" || o.Lease.Name == "" {
		return nil, fmt.Errorf("election.Options.Lease is %q: want a namespace and a name", o.Lease)
	}
	if e.leaseDuration < MinLeaseDuration || e.leaseDuration%time.Second != 0 {
		return nil, fmt.Errorf("election.Options.LeaseDuration is %s: want whole seconds, and at least %s",
			e.leaseDuration, MinLeaseDuration)
	}
	pod, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("get the host name for leader election: %w", err)
	}
	timing := timingFor(e.leaseDuration)
	if e.lease.LeaseInterface, err = newLeaseClient(config, o.Lease.Namespace, timing.requestTimeout); err != nil {
		return nil, err
	}

	id := string(uuid.NewUUID())
	e.lockFile = newLockFile(pod, config.Host, o.Lease, id)
	e.fence = NewFence(&resourcelock.LeaseLock{
		Client:     e.lease,
		LeaseMeta:  metav1.ObjectMeta{Namespace: o.Lease.Namespace, Name: o.Lease.Name},
		LockConfig: resourcelock.ResourceLockConfig{Identity: pod + "_" + id},
	}, timing.renewDeadline)
	e.elector, err = leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name:            o.Lease.Name,
		Lock:            e.fence,
		LeaseDuration:   e.leaseDuration,
		RenewDeadline:   timing.renewDeadline,
		RetryPeriod:     timing.retryPeriod,
		ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { close(e.elected) },
			OnStoppedLeading: e.fence.abandon,
		},
	})
	if err != nil {
		return nil, err
	}
	return e, nil
}

// IsLeader reports whether this process is the leader. See [Fence.IsLeader].
func (e *Election) IsLeader() bool { return e.fence.IsLeader() }

// RejectNonLeaderWrites wraps a transport so that write requests fail while this process is not the
// leader. See [Fence.RejectNonLeaderWrites].
func (e *Election) RejectNonLeaderWrites(next http.RoundTripper) http.RoundTripper {
	return e.fence.RejectNonLeaderWrites(next)
}

// AddLabels adds labels to the Lease. They are written with the next renewal. The keys and the
// values must be valid for a label, or every renewal fails.
func (e *Election) AddLabels(labels map[string]string) { e.lease.addLabels(labels) }

// Elector returns the underlying client-go LeaderElector, which can report the current leader. It
// returns nil if the election is disabled.
func (e *Election) Elector() *leaderelection.LeaderElector { return e.elector }
