package election

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// unwritableLock is a Lease that another process holds. That process renews it only while isRenewed is true.
type unwritableLock struct {
	resourcelock.Interface
	writeErr  error
	isRenewed atomic.Bool
}

func (l *unwritableLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	raw := "abandoned"
	if l.isRenewed.Load() {
		raw = time.Now().String()
	}
	return &resourcelock.LeaderElectionRecord{HolderIdentity: "other", LeaseDurationSeconds: 15}, []byte(raw), nil
}

func (l *unwritableLock) Update(context.Context, resourcelock.LeaderElectionRecord) error {
	return l.writeErr
}

func TestLogOfAStandbyThatCannotWrite(t *testing.T) {
	const recovery = "Can reach the Lease again"
	noSpace := errors.New("etcdserver: mvcc: database space exceeded")
	conflict := apierrors.NewConflict(coordinationv1.Resource("leases"), "test", errors.New("modified"))
	for name, test := range map[string]struct {
		writeErr   error
		duration   time.Duration // after the Lease has expired
		wantErrors int
	}{
		"etcd is full":            {writeErr: noSpace, duration: 150 * time.Second, wantErrors: 3},
		"another standby has won": {writeErr: conflict, duration: 5 * time.Second},
		"a conflict lasts":        {writeErr: conflict, duration: 30 * time.Second, wantErrors: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			e, original := newElection(t)
			lock := &unwritableLock{Interface: original, writeErr: test.writeErr}
			e.fence.Interface = lock
			ctx, logged := testapi.WithLog(t.Context())
			defer e.Start(ctx)()

			testapi.Advance(shortLease + test.duration)
			if strings.Count(logged(), "ERROR") != test.wantErrors || strings.Contains(logged(), recovery) {
				t.Errorf("%s: got the log %q, want %d errors and no recovery", name, logged(), test.wantErrors)
			}

			lock.isRenewed.Store(true)
			testapi.Advance(maxAcquireInterval)
			if want := min(test.wantErrors, 1); strings.Count(logged(), recovery) != want {
				t.Errorf("%s: got the log %q after a renewal, want %d recoveries", name, logged(), want)
			}
		})
	}
}

// unrenewableLock is a Lease that can be created, and whose updates all get a Conflict.
type unrenewableLock struct{ resourcelock.Interface }

func (unrenewableLock) Update(context.Context, resourcelock.LeaderElectionRecord) error {
	return apierrors.NewConflict(coordinationv1.Resource("leases"), "test", errors.New("modified"))
}

func TestLeaderLogsTheConflictThatCostsItTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, testapi.NewServer(), Options{LeaseDuration: shortLease})
		r.fence.Interface = unrenewableLock{r.fence.Interface}
		r.start()

		<-r.Done

		if got := r.logged(); !r.hasLed.Load() || strings.Count(got, "modified") != 1 {
			t.Errorf("got the log %q, want a leader that logs the conflict once", got)
		}
	})
}
