package manager

import (
	"context"
	"errors"
	"flag"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// failingLock can be acquired and read, but not renewed.
type failingLock struct {
	resourcelock.Interface
	record resourcelock.LeaderElectionRecord
}

func (l *failingLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	return new(l.record), []byte(l.record.HolderIdentity), nil
}

func (l *failingLock) Update(_ context.Context, r resourcelock.LeaderElectionRecord) error {
	if r.HolderIdentity == l.record.HolderIdentity {
		time.Sleep(time.Second)
		return errors.New("timeout")
	}
	l.record = r
	return nil
}

// A leader that cannot renew stops writing at the deadline, and leaves alone a Lease that may be another's.
func TestFailedRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, err := newElection(&rest.Config{}, NewOptions("x", new(flag.FlagSet)))
		if err != nil {
			t.Fatal(err)
		}
		lock := &failingLock{Interface: e.lock.Interface}
		e.lock.Interface = lock
		var running sync.WaitGroup
		running.Go(func() { e.elector.Run(t.Context()) })
		if time.Sleep(renewDeadline - time.Millisecond); !e.isLeader() {
			t.Error("fenced before the deadline")
		}
		if time.Sleep(time.Millisecond); e.isLeader() {
			t.Error("not fenced at the deadline")
		}
		if running.Wait(); lock.record.HolderIdentity == "" {
			t.Error("released an expired Lease")
		}
	})
}
