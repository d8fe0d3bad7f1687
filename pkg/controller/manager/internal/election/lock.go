package election

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// timedLock knows until when this process may act as the leader. The elector does not: it counts the renew deadline
// from its first failed attempt, not from its last renewal, and so goes on even after the Lease has expired.
//
// A Lease that is lost stays lost. All requests then fail without being sent, because the elector would otherwise
// acquire it again, or release it although it may be another's.
type timedLock struct {
	resourcelock.Interface
	renewDeadline time.Duration

	// lost is closed at the deadline, when the Lease is seen with another holder, or by abandon.
	lost    chan struct{}
	abandon func()

	deadline atomic.Pointer[time.Time] // nil until the Lease is acquired
	timer    *time.Timer               // calls abandon at the deadline; only the elector's goroutine uses it
}

func newTimedLock(lock resourcelock.Interface, renewDeadline time.Duration) *timedLock {
	lost := make(chan struct{})
	return &timedLock{Interface: lock, renewDeadline: renewDeadline, lost: lost, abandon: sync.OnceFunc(func() { close(lost) })}
}

func (l *timedLock) isHeld() bool { return l.deadline.Load() != nil && !l.isLost() }

func (l *timedLock) isLost() bool {
	select {
	case <-l.lost:
		return true
	default: // the timer may be late
		deadline := l.deadline.Load()
		return deadline != nil && !time.Now().Before(*deadline)
	}
}

func (l *timedLock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	if l.isLost() {
		return nil, nil, ErrLeaseLost
	}
	record, raw, err := l.Interface.Get(ctx)
	if err == nil && l.isHeld() && record.HolderIdentity != "" && record.HolderIdentity != l.Identity() {
		l.abandon() // somebody has deleted or edited the Lease, and a standby has taken it
	}
	return record, raw, err
}

func (l *timedLock) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, r, l.Interface.Create)
}

func (l *timedLock) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, r, l.Interface.Update)
}

// write sends a record and, if that succeeds in time, extends the deadline. That counts from the record's RenewTime, which is
// before the request, because a standby may start to count as soon as the API server has stored the record.
func (l *timedLock) write(ctx context.Context, r resourcelock.LeaderElectionRecord,
	send func(context.Context, resourcelock.LeaderElectionRecord) error) error {
	if l.isLost() {
		return ErrLeaseLost
	}
	if err := send(ctx, r); err != nil {
		return err
	}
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
