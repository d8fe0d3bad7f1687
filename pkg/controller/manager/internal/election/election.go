// Package election lets one process at a time reconcile and write. It adds two things to client-go's LeaderElector: a deadline
// after which the leader knows that it has to stop (lock.go), and a fence that rejects the writes of any other process (transport.go).
//
//	e, err := election.New(config, lease, 15*time.Second)
//	config.Wrap(e.RejectNonLeaderWrites)
//	stop := e.Start(ctx)
//	defer stop()
//	<-e.Elected()
//	// Work until <-e.Lost().
//
// # Limits
//
//   - A process leads at most once. After it has lost the Lease, it has to exit.
//   - The fence decides when a request is sent. A write that is on its way at the deadline may still be applied.
package election

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// MinLeaseDuration leaves more than a second between the renew deadline and the expiry. A standby compares renewals in
// whole seconds, so it may start to count that much too early.
const MinLeaseDuration = 5 * time.Second

// ErrLeaseLost says that this process was the leader, and no longer is.
var ErrLeaseLost = errors.New("leader election lost")

// leaseTiming is what follows from the duration of the Lease.
type leaseTiming struct {
	renewDeadline  time.Duration // this long after its last renewal, the leader stops
	retryPeriod    time.Duration // between renewals, and between the attempts of a standby
	requestTimeout time.Duration // two requests that hang must not cost the Lease
}

// timingFor gives a Lease of 15 seconds the timing of Kubernetes components: a renew deadline of 10 seconds and a retry period
// of 2. A shorter Lease scales both down. A longer one extends only the deadline, so a released Lease is taken over just as quickly.
func timingFor(leaseDuration time.Duration) leaseTiming {
	renewDeadline := leaseDuration - min(leaseDuration/3, 5*time.Second)
	return leaseTiming{
		renewDeadline:  renewDeadline,
		retryPeriod:    min(renewDeadline/5, 2*time.Second),
		requestTimeout: min(renewDeadline/3, 10*time.Second).Truncate(time.Millisecond),
	}
}

// Election is this process's part in a leader election. It is safe for concurrent use.
type Election struct {
	elector *leaderelection.LeaderElector // nil if the election is disabled
	lock    *timedLock
	labels  leaseLabels
	elected chan struct{}
	stopped atomic.Bool
}

// New returns an Election for a Lease. The holder's identity is the host name, "_" and a UUID. New sends no request, and fails
// if config is invalid or the host name is unknown.
func New(config *rest.Config, lease cache.ObjectName, leaseDuration time.Duration) (*Election, error) {
	timing := timingFor(leaseDuration)
	leaseLock, err := newLeaseLock(config, lease, timing.requestTimeout)
	if err != nil {
		return nil, err
	}
	e := &Election{elected: make(chan struct{})}
	e.lock = newTimedLock(labeledLock{LeaseLock: leaseLock, labels: &e.labels}, timing.renewDeadline)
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

// Disabled returns an Election without a Lease, in which this process is the leader until it stops.
func Disabled() *Election {
	e := &Election{lock: newTimedLock(nil, 0), elected: make(chan struct{})} // no elector ever uses the lock
	close(e.elected)
	return e
}

// Start acquires and renews the Lease in the background. stop closes the fence, releases the Lease unless that is lost, and
// waits for the elector.
func (e *Election) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	if e.elector != nil {
		running.Go(func() { e.elector.Run(ctx) })
	}
	return func() {
		e.stopped.Store(true)
		cancel()
		running.Wait()
	}
}

// Elected is closed when this process becomes the leader.
func (e *Election) Elected() <-chan struct{} { return e.elected }

// Lost is closed when the renew deadline passes, when the Lease is seen with another holder, and by Abandon.
func (e *Election) Lost() <-chan struct{} { return e.lock.lost }

// IsLeader reports whether this process may reconcile and write. It reads the clock, so it is right even in the first instant
// after the process was suspended, when Lost may not be closed yet.
func (e *Election) IsLeader() bool {
	if e.stopped.Load() {
		return false
	}
	return e.elector == nil || e.lock.isHeld()
}

// Abandon stops renewing the Lease without releasing it, so the next leader has to wait until it expires.
func (e *Election) Abandon() { e.lock.abandon() }

// SetLabel adds a label to the Lease, from the next renewal on. It must be valid, or every renewal fails.
func (e *Election) SetLabel(key, value string) { e.labels.set(key, value) }

// Elector returns client-go's elector, which knows who the leader is, or nil if the election is disabled.
func (e *Election) Elector() *leaderelection.LeaderElector { return e.elector }
