package election

import (
	"context"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
)

// timedLock wraps a resource lock and tracks the deadline until which this process is allowed to
// act as the leader. The deadline is renewDeadline after the last successful renewal. client-go's
// LeaderElector instead measures from its first failed attempt, so it can keep leading after the
// Lease has expired.
//
// Losing the Lease is permanent. After that, Get, Create and Update fail without sending a request.
// Otherwise the LeaderElector would acquire the Lease again, or would release a Lease that another
// process might hold.
type timedLock struct {
	resourcelock.Interface
	renewDeadline time.Duration

	// lost is canceled when the deadline passes, when another process is found to hold the Lease,
	// or when abandon is called.
	lost    context.Context
	abandon func()

	deadline atomic.Pointer[time.Time] // nil until the Lease is acquired
	// timer calls abandon at the deadline. Only the LeaderElector's goroutine accesses this field.
	timer *time.Timer
	// errorLog filters the errors that the LeaderElector logs for failed requests.
	errorLog logfilter.Filter
}

func newTimedLock(lock resourcelock.Interface, renewDeadline time.Duration) *timedLock {
	lost, abandon := context.WithCancel(context.Background())
	return &timedLock{Interface: lock, renewDeadline: renewDeadline, lost: lost, abandon: abandon}
}

func (l *timedLock) isHeld() bool { return l.deadline.Load() != nil && !l.isLost() }

func (l *timedLock) isLost() bool {
	select {
	case <-l.lost.Done():
		return true
	default:
		// Check the clock too, because the timer can fire late.
		deadline := l.deadline.Load()
		return deadline != nil && !time.Now().Before(*deadline)
	}
}

func (l *timedLock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	if l.isLost() {
		return nil, nil, ErrLeaseLost
	}
	record, raw, err := l.Interface.Get(ctx)
	if err == nil && record.HolderIdentity != "" && record.HolderIdentity != l.Identity() {
		l.logRecovery(ctx) // a standby sends no other request
		if l.isHeld() {
			// The Lease was deleted or edited, and another replica has acquired it since.
			l.abandon()
		}
	}
	return record, raw, err
}

func (l *timedLock) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, r, l.Interface.Create)
}

func (l *timedLock) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, r, l.Interface.Update)
}

// write creates or updates the Lease by calling send. If the request succeeds before the current
// deadline, write extends the deadline. The new deadline is measured from r.RenewTime, which is set
// before the request is sent. Measuring from the response would be unsafe, because other replicas
// can start their expiry timers as soon as the API server stores the record.
func (l *timedLock) write(ctx context.Context, r resourcelock.LeaderElectionRecord,
	send func(context.Context, resourcelock.LeaderElectionRecord) error) error {
	if l.isLost() {
		return ErrLeaseLost
	}
	if err := send(ctx, r); err != nil {
		return err
	}
	l.logRecovery(ctx)
	if l.isLost() {
		return ErrLeaseLost
	}
	deadline := r.RenewTime.Add(l.renewDeadline)
	l.deadline.Store(&deadline)
	if l.timer != nil {
		l.timer.Stop()
	}
	l.timer = time.AfterFunc(time.Until(deadline), l.abandon)
	return nil
}

// logRecovery logs the end of the errors that the LeaderElector has logged, if there were any.
func (l *timedLock) logRecovery(ctx context.Context) {
	if failedFor, shouldLog := l.errorLog.Success(); shouldLog {
		klog.FromContext(ctx).Info("Can reach the Lease again", "lock", l.Describe(), "failedFor", failedFor)
	}
}
