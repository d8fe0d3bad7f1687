// Package election ensures that only one process at a time reconciles and writes. It adds two
// things to client-go's LeaderElector. The first is a deadline after which the leader stops unless
// it has renewed the Lease (lock.go). The second is a transport wrapper that rejects writes while
// this process is not the leader, which is also known as fencing (transport.go).
//
//	e, err := election.New(config, lease, 30*time.Second)
//	config.Wrap(e.RejectNonLeaderWrites)
//	stop := e.Start(ctx)
//	defer stop()
//	<-e.Elected()
//	// Work until <-e.Lost().
//
// # Limits
//
//   - A process becomes the leader at most once. After it loses the Lease, it must exit.
//   - A write that is in flight when the deadline passes is canceled, but the API server can
//     still apply it.
package election

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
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

// ErrLeaseLost indicates that this process was the leader but has lost the Lease.
var ErrLeaseLost = errors.New("leader election lost")

// leaseTiming holds the intervals and timeouts that are derived from the Lease duration.
type leaseTiming struct {
	// renewDeadline is how long the leader continues after its last successful renewal.
	renewDeadline time.Duration
	// retryPeriod is the time between renewals, and between attempts to acquire the Lease.
	retryPeriod time.Duration
	// requestTimeout is short enough that the leader keeps the Lease even if two requests hang.
	requestTimeout time.Duration
}

// timingFor returns the timing for a Lease of the given duration. For 15 seconds, it returns the
// values that Kubernetes components use: a renew deadline of 10 seconds and a retry period of 2
// seconds. For a shorter Lease, both values are scaled down. For a longer Lease, the retry period
// stays at 2 seconds, so that a released Lease is taken over just as quickly.
func timingFor(leaseDuration time.Duration) leaseTiming {
	renewDeadline := leaseDuration - min(leaseDuration/3, 5*time.Second)
	return leaseTiming{
		renewDeadline:  renewDeadline,
		retryPeriod:    min(renewDeadline/5, 2*time.Second),
		requestTimeout: min(renewDeadline/3, 10*time.Second).Truncate(time.Millisecond),
	}
}

// Election acquires and renews a Lease for this process, and reports whether the process is the
// leader. It is safe for concurrent use.
type Election struct {
	elector *leaderelection.LeaderElector // nil if the election is disabled
	lock    *timedLock
	timing  leaseTiming
	labels  leaseLabels
	elected chan struct{}
	// term is canceled when the Lease is lost, or when the Election is stopped.
	term    context.Context
	endTerm context.CancelFunc
}

// New returns an Election that uses the given Lease. This process identifies itself as "<host
// name>_<UUID>". New sends no request. It returns an error if config is invalid or the host name
// cannot be determined.
func New(config *rest.Config, lease cache.ObjectName, leaseDuration time.Duration) (*Election, error) {
	timing := timingFor(leaseDuration)
	leaseLock, err := newLeaseLock(config, lease, timing.requestTimeout)
	if err != nil {
		return nil, err
	}
	e := &Election{timing: timing, elected: make(chan struct{})}
	e.lock = newTimedLock(labeledLock{LeaseLock: leaseLock, labels: &e.labels}, timing.renewDeadline)
	e.term, e.endTerm = context.WithCancel(e.lock.lost)
	e.elector, err = leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name:            lease.Name,
		Lock:            e.lock,
		LeaseDuration:   leaseDuration,
		RenewDeadline:   timing.renewDeadline,
		RetryPeriod:     timing.retryPeriod,
		ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { close(e.elected) },
			OnStoppedLeading: e.lock.abandon,
		},
	})
	if err != nil {
		return nil, err
	}
	return e, nil
}

func newLeaseLock(config *rest.Config, lease cache.ObjectName, requestTimeout time.Duration) (*resourcelock.LeaseLock, error) {
	config = rest.CopyConfig(config)
	config.Timeout = requestTimeout
	client, err := coordinationclient.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	pod, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("get the host name for leader election: %w", err)
	}
	return &resourcelock.LeaseLock{
		Client:     client,
		LeaseMeta:  metav1.ObjectMeta{Namespace: lease.Namespace, Name: lease.Name},
		LockConfig: resourcelock.ResourceLockConfig{Identity: pod + "_" + string(uuid.NewUUID())},
	}, nil
}

// Disabled returns an Election that uses no Lease. This process is the leader from the start, until
// the Election is stopped.
func Disabled() *Election {
	// The timedLock wraps nil, because there is no elector that would use it.
	e := &Election{lock: newTimedLock(nil, 0), elected: make(chan struct{})}
	e.term, e.endTerm = context.WithCancel(e.lock.lost)
	close(e.elected)
	return e
}

// Start acquires and renews the Lease in the background until the returned stop function is called.
// stop first makes IsLeader return false, so that further writes are rejected. It then releases the
// Lease, unless the Lease is already lost, and waits for the background goroutine to exit.
func (e *Election) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	if e.elector != nil {
		running.Go(func() { e.elector.Run(withFilteredErrors(ctx, &e.lock.errorLog)) })
	}
	return func() {
		e.endTerm()
		cancel()
		running.Wait()
	}
}

// Elected returns a channel that is closed when this process becomes the leader.
func (e *Election) Elected() <-chan struct{} { return e.elected }

// Lost returns a channel that is closed when this process loses the Lease. This happens when the
// renew deadline passes, when another process is found to hold the Lease, or when Abandon is
// called.
func (e *Election) Lost() <-chan struct{} { return e.lock.lost.Done() }

// IsLeader reports whether this process is the leader and is therefore allowed to reconcile and
// write. It compares the renew deadline with the current time on every call. The result is thus
// correct even right after a suspended process resumes, when the Lost channel might not be closed
// yet.
func (e *Election) IsLeader() bool {
	if e.term.Err() != nil {
		return false
	}
	return e.elector == nil || e.lock.isHeld()
}

// HandoverTime returns how long a standby needs to acquire a Lease that has been released. With
// client-go's jitter, a standby tries at least every 2.2 retry periods. The rest of the time is
// for its requests.
func (e *Election) HandoverTime() time.Duration { return 3 * e.timing.retryPeriod }

// Abandon stops renewing the Lease without releasing it, so the next leader has to wait until it
// expires.
func (e *Election) Abandon() { e.lock.abandon() }

// SetLabel sets a label on the Lease. The label is written with the next renewal. The key and the
// value must be valid for a label, or every renewal fails.
func (e *Election) SetLabel(key, value string) { e.labels.set(key, value) }

// Elector returns the underlying client-go LeaderElector, which can report the current leader. It
// returns nil if leader election is disabled.
func (e *Election) Elector() *leaderelection.LeaderElector { return e.elector }
