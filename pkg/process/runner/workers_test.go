package runner

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// busyLeader is a leader with a task and a reconcile that both block until their contexts are
// canceled. It also has a key that is requeued continuously.
type busyLeader struct {
	*replica
	started  atomic.Int32 // reconciles of the requeued key
	canceled atomic.Int32 // counts the cancellations of the blocked task and reconcile
}

func startBusyLeader(t *testing.T, server *testapi.Server, args ...string) *busyLeader {
	server.Put(t, "webapps", webApp("prod", "slow"))
	server.Put(t, "webapps", webApp("prod", "periodic"))
	l := &busyLeader{replica: newReplica(t, server, args...)}
	waitForCancel := func(ctx context.Context) error {
		<-ctx.Done()
		l.canceled.Add(1)
		return ctx.Err()
	}
	l.addController("webapp", controller.Options{}, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		if key.Name == "slow" {
			return controller.Result{}, waitForCancel(ctx)
		}
		l.started.Add(1)
		return controller.Result{RequeueAfter: 100 * time.Millisecond}, nil
	})
	l.tasks = append(l.tasks, waitForCancel)
	l.start()
	return l
}

func (l *busyLeader) checkCanceled(when string, want int32) {
	l.T.Helper()
	if got := l.canceled.Load(); got != want {
		l.T.Errorf("%s: got %d canceled of the task and the reconcile, want %d", when, got, want)
	}
}

func TestAllWorkEndsAtTheRenewDeadline(t *testing.T) {
	tests := []struct {
		name, leaseDuration string
		fault               func(*testapi.Server, func(testapi.Request) bool)
		wantDeadline        time.Duration
	}{
		{
			name:          "Lease requests hang",
			leaseDuration: "15s",
			fault:         (*testapi.Server).Hang,
			wantDeadline:  10 * time.Second,
		},
		{
			name:          "Lease requests fail",
			leaseDuration: "15s",
			fault:         (*testapi.Server).Reject,
			wantDeadline:  10 * time.Second,
		},
		{
			name:          "the default Lease",
			leaseDuration: "30s",
			fault:         (*testapi.Server).Hang,
			wantDeadline:  25 * time.Second,
		},
		{name: "a long Lease", leaseDuration: "90s", fault: (*testapi.Server).Hang, wantDeadline: 85 * time.Second},
		{name: "a short Lease", leaseDuration: "9s", fault: (*testapi.Server).Hang, wantDeadline: 6 * time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, deadline := testapi.NewServer(), time.Now().Add(test.wantDeadline)
				l := startBusyLeader(t, server, "--leader-elect-lease-duration="+test.leaseDuration)
				test.fault(server, testapi.IsForLeases) // before the first renewal that follows the start

				testapi.Advance(time.Until(deadline) - time.Millisecond)
				l.checkCanceled("just before the deadline", 0)
				testapi.CheckError(t, "Run just before the deadline", l.Result(), testapi.ErrRunning.Error())
				started := l.started.Load()

				testapi.Advance(time.Millisecond)
				l.checkCanceled("at the deadline", 2)
				testapi.CheckError(t, "Run at the deadline", l.Result(), "leader election lost")
				testapi.Advance(time.Minute)
				if got := l.started.Load() - started; got != 0 {
					t.Errorf("got %d reconciles from the deadline on, want none", got)
				}
			})
		})
	}
}

// In a process that was suspended, a worker may wake up before the election has noticed that the Lease is lost.
func TestWorkerChecksTheLeaseBeforeEachReconcile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		testapi.HoldLease(t, server)
		r := newReplica(t, server)
		var calls atomic.Int32
		r.addController("webapp", controller.Options{}, counting(&calls))
		r.start()

		_, err := r.runners[0].reconcile(t.Context(), cache.NewObjectName("prod", "web"))

		testapi.CheckError(t, "a reconcile without the Lease", err, "leader election lost")
		if got := calls.Load(); got != 0 {
			t.Errorf("got %d calls of the controller's function, want none", got)
		}
	})
}

func TestStandbyIsPassiveUntilTheLeaderReleasesTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))
		leader := startReplica(t, server)
		standby := startReplica(t, server)
		testapi.Advance(2 * leaseDuration)

		leader.checkReconciled("leader", "prod/web")
		leader.CheckMetrics("leader", map[string]string{leaderSeries: "1"})
		testapi.CheckError(t, "the leader's write", leader.write("first"), "")
		standby.checkReconciled("standby")
		standby.CheckMetrics("standby", map[string]string{
			leaderSeries:                          "0",
			`workqueue_adds_total{name="webapp"}`: "0",
		})
		standby.CheckProbe("standby", "/readyz", "")
		standby.CheckProbe("standby", "/healthz", "")
		testapi.CheckError(t, "the standby's write", standby.write("second"), notLeader)

		leader.Cancel()
		testapi.CheckError(t, "the leader's Run", leader.Result(), "")
		testapi.Advance(maxAcquireInterval + time.Second) // the extra second is for confirming the caches

		standby.checkReconciled("new leader", "prod/web")
		testapi.CheckError(t, "the new leader's write", standby.write("third"), "")
		testapi.CheckError(t, "the old leader's write", leader.write("fourth"), notLeader)
	})
}

// startWithBlockedReconcile starts a leader whose one reconcile runs until finish is called.
func startWithBlockedReconcile(t *testing.T, server *testapi.Server) (r *replica, finish func()) {
	blocked, finish := context.WithCancel(t.Context())
	server.Put(t, "webapps", webApp("prod", "web"))
	r = newReplica(t, server)
	r.addController("webapp", controller.Options{}, func(context.Context, cache.ObjectName) (controller.Result, error) {
		<-blocked.Done()
		return controller.Result{}, nil
	})
	r.start()
	return r, finish
}

func TestShutdownHoldsTheLeaseUntilReconcilesHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r, finish := startWithBlockedReconcile(t, server)

		r.Cancel()
		testapi.Advance(r.options.ShutdownTimeout - time.Second) // longer than the Lease lasts
		testapi.CheckError(t, "Run during the reconcile", r.Result(), testapi.ErrRunning.Error())
		testapi.CheckError(t, "a write during the reconcile", r.write("last"), "")
		r.CheckProbe("during the shutdown", "/readyz", "shutdown")
		r.CheckProbe("during the shutdown", "/healthz", "")

		finish()
		testapi.CheckError(t, "Run after the reconcile", r.Result(), "")
		if got := testapi.LeaseHolder(server); got != "" {
			t.Errorf("got the holder %q, want a released Lease", got)
		}
	})
}

func TestShutdownCancelsReconcilesInTimeToReleaseTheLease(t *testing.T) {
	for timeout, wantCanceledAfter := range map[string]time.Duration{"30s": 25 * time.Second, "2s": time.Second} {
		t.Run(timeout, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := testapi.NewServer()
				l := startBusyLeader(t, server, "--shutdown-timeout="+timeout)

				l.Cancel()
				testapi.Advance(wantCanceledAfter - time.Millisecond)
				l.checkCanceled("while the reconcile may still finish", 1)
				testapi.Advance(time.Millisecond)
				l.checkCanceled("after that", 2)

				testapi.CheckError(t, "Run", l.Result(), "")
				if got := testapi.LeaseHolder(server); got != "" {
					t.Errorf("got the holder %q, want a released Lease", got)
				}
			})
		})
	}
}

func TestLosingTheLeaseCutsTheShutdownShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		l := startBusyLeader(t, server, "--shutdown-timeout=2m") // the default would cancel the reconciles at the renew deadline too

		l.Cancel()
		server.Hang(testapi.IsForLeases)
		testapi.Advance(renewDeadline)

		l.checkCanceled("at the renew deadline", 2)
		testapi.CheckError(t, "Run", l.Result(), "leader election lost")
	})
}

func TestLosingTheLeaseCancelsReconcilesLongBeforeTheShutdownTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		l := startBusyLeader(t, server, "--shutdown-timeout=10m")
		l.Cancel()
		testapi.Advance(time.Minute)
		l.checkCanceled("while the Lease is held", 1)

		server.Put(t, "leases", testapi.LeaseHeldBy("other"))
		testapi.Advance(retryPeriod)

		l.checkCanceled("after the next renewal", 2)
	})
}

func TestLogSaysThatTheQueueWasShutDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
		r := newReplica(t, testapi.NewServer(), "--leader-elect=false")
		r.addController("webapp", controller.Options{}, nil)
		r.startWithContext(klog.NewContext(t.Context(), logger))

		r.runners[0].queue.ShutDown()
		synctest.Wait()

		if got := logger.GetSink().(ktesting.Underlier).GetBuffer().String(); !strings.Contains(got, "its queue was shut down") {
			t.Errorf("got the log %s, want it to name the queue", got)
		}
	})
}
