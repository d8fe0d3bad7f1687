package manager

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// These are the default timings of the leader election.
const (
	leaseDuration = 30 * time.Second
	renewDeadline = 25 * time.Second
	retryPeriod   = 2 * time.Second
)

// maxAcquireInterval is the longest time between two attempts of a standby. client-go adds up to 120% of jitter.
const maxAcquireInterval = retryPeriod * 22 / 10

const (
	notLeader    = "this process is not the leader"
	leaderSeries = `leader_election_master_status{name="test"}`
)

// leaseHolder returns the holder of the leader election Lease, or "".
func leaseHolder(server *apiServer) (holder string) {
	for _, lease := range server.list("leases") {
		if lease.GetName() == "test" {
			holder, _, _ = unstructured.NestedString(lease.Object, "spec", "holderIdentity")
		}
	}
	return holder
}

func leaseHeldBy(holder string) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		TypeMeta:   metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"},
		ObjectMeta: metav1.ObjectMeta{Namespace: "system", Name: "test"},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: new(int32(15))},
	}
}

func isForLeases(r request) bool { return r.resource == "leases" }

func TestRunFailsWhenTheLeaseIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := startReplica(t, server)

		server.reject(isForLeases)
		advance(renewDeadline / 2)
		checkError(t, "a write before the renew deadline", r.write("early"), "")
		advance(renewDeadline / 2)
		checkError(t, "a write after the renew deadline", r.write("late"), notLeader)
		checkError(t, "Run", r.result(), "leader election lost")
	})
}

// busyLeader is a leader with a task and a reconcile that both block until their contexts are
// canceled. It also has a key that is requeued continuously.
type busyLeader struct {
	*replica
	started  atomic.Int32 // reconciles of the requeued key
	canceled atomic.Int32 // counts the cancellations of the blocked task and reconcile
}

func startBusyLeader(t *testing.T, server *apiServer, args ...string) *busyLeader {
	server.put(t, "webapps", webApp("prod", "slow"))
	server.put(t, "webapps", webApp("prod", "periodic"))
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
	l.AddTask(waitForCancel)
	l.start()
	return l
}

func (l *busyLeader) checkCanceled(when string, want int32) {
	l.t.Helper()
	if got := l.canceled.Load(); got != want {
		l.t.Errorf("%s: got %d canceled of the task and the reconcile, want %d", when, got, want)
	}
}

func TestAllWorkEndsAtTheRenewDeadline(t *testing.T) {
	tests := []struct {
		name, leaseDuration string
		fault               func(*apiServer, func(request) bool)
		wantDeadline        time.Duration
	}{
		{"Lease requests hang", "15s", (*apiServer).hang, 10 * time.Second},
		{"Lease requests fail", "15s", (*apiServer).reject, 10 * time.Second},
		{"the default Lease", "30s", (*apiServer).hang, 25 * time.Second},
		{"a long Lease", "90s", (*apiServer).hang, 85 * time.Second},
		{"a short Lease", "9s", (*apiServer).hang, 6 * time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, deadline := newAPIServer(), time.Now().Add(test.wantDeadline)
				l := startBusyLeader(t, server, "--leader-elect-lease-duration="+test.leaseDuration)
				test.fault(server, isForLeases) // before the first renewal that follows the start

				advance(time.Until(deadline) - time.Millisecond)
				l.checkCanceled("just before the deadline", 0)
				checkError(t, "Run just before the deadline", l.result(), errRunning.Error())
				started := l.started.Load()

				advance(time.Millisecond)
				l.checkCanceled("at the deadline", 2)
				checkError(t, "Run at the deadline", l.result(), "leader election lost")
				advance(time.Minute)
				if got := l.started.Load() - started; got != 0 {
					t.Errorf("got %d reconciles from the deadline on, want none", got)
				}
			})
		})
	}
}

// In a process that was suspended, a worker may wake up before the Manager has noticed that the Lease is lost.
func TestWorkerChecksTheLeaseBeforeEachReconcile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		holdLease(t, server)
		r := newReplica(t, server)
		var calls atomic.Int32
		r.addController("webapp", controller.Options{}, counting(&calls))
		r.start()

		_, err := r.controllers.runner().reconcile(t.Context(), r.controllers.registry.list()[0], cache.NewObjectName("prod", "web"))

		checkError(t, "a reconcile without the Lease", err, "leader election lost")
		if got := calls.Load(); got != 0 {
			t.Errorf("got %d calls of the controller's function, want none", got)
		}
	})
}

func TestLeaderStopsWhenItSeesAnotherHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		l := startBusyLeader(t, server)

		server.put(t, "leases", leaseHeldBy("other"))
		advance(retryPeriod)

		l.checkCanceled("after the next renewal", 2)
		checkError(t, "Run", l.result(), "leader election lost")
		if got := leaseHolder(server); got != "other" {
			t.Errorf("got the holder %q, want still other", got)
		}
	})
}

func TestLongLeaseOutlastsAnOutageAndIsHandedOverQuickly(t *testing.T) {
	for name, fault := range map[string]func(*apiServer, func(request) bool){"hang": (*apiServer).hang, "fail": (*apiServer).reject} {
		t.Run("requests "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := newAPIServer()
				leader := startReplica(t, server, "--leader-elect-lease-duration=90s")
				standby := startReplica(t, server, "--leader-elect-lease-duration=90s")

				fault(server, func(request) bool { return true })
				advance(time.Minute)
				fault(server, nil)
				advance(2 * time.Minute)
				checkError(t, "the leader's write after the outage", leader.write("first"), "")
				checkError(t, "the standby's write after the outage", standby.write("second"), notLeader)

				leader.cancel()
				advance(maxAcquireInterval)
				checkError(t, "the standby's write after the handover", standby.write("third"), "")
			})
		})
	}
}

func TestLeaderOutlastsTwoRequestsThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := startReplica(t, server, "--watch-canary-interval=0")

		var requests atomic.Int32
		server.hang(func(r request) bool { return isForLeases(r) && requests.Add(1) <= 2 })
		advance(time.Minute)

		checkError(t, "a write", r.write("config"), "")
	})
}

func TestStandbyIsPassiveUntilTheLeaderReleasesTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		leader := startReplica(t, server)
		standby := startReplica(t, server)
		advance(2 * leaseDuration)

		leader.checkReconciled("leader", "prod/web")
		leader.checkMetrics("leader", map[string]string{leaderSeries: "1"})
		checkError(t, "the leader's write", leader.write("first"), "")
		standby.checkReconciled("standby")
		standby.checkMetrics("standby", map[string]string{leaderSeries: "0", `workqueue_adds_total{name="webapp"}`: "0"})
		standby.checkProbe("standby", "/readyz", "")
		standby.checkProbe("standby", "/healthz", "")
		checkError(t, "the standby's write", standby.write("second"), notLeader)

		leader.cancel()
		checkError(t, "the leader's Run", leader.result(), "")
		advance(maxAcquireInterval + time.Second) // the extra second is for confirming the caches

		standby.checkReconciled("new leader", "prod/web")
		checkError(t, "the new leader's write", standby.write("third"), "")
		checkError(t, "the old leader's write", leader.write("fourth"), notLeader)
	})
}

// The kubelet starts the next process as soon as Run has returned. A standby tries to acquire the
// Lease at random intervals, so the test is repeated.
func TestStandbyTakesOverFromALeaderThatFailedItsLivenessProbe(t *testing.T) {
	for round := range 50 {
		synctest.Test(t, func(t *testing.T) {
			server := newAPIServer()
			leader, standby := startReplica(t, server), startReplica(t, server)
			advance(time.Duration(round) * 100 * time.Millisecond)
			leader.failLivenessProbe()

			leader.cancel()
			<-leader.done
			restarted := startReplica(t, server)
			advance(leaseDuration)

			standby.checkMetrics("standby", map[string]string{leaderSeries: "1"})
			restarted.checkMetrics("restarted leader", map[string]string{leaderSeries: "0"})
		})
	}
}

// The kubelet sends no more probes during the shutdown.
func TestSlowShutdownDoesNotHideAFailedLivenessProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startBusyLeader(t, newAPIServer(), "--shutdown-timeout=90s") // cancels its reconcile after 85 s
		leader.failLivenessProbe()
		start := time.Now()

		leader.cancel()
		<-leader.done

		if got, want := time.Since(start), 91*time.Second; got != want {
			t.Errorf("Run returned after %s, want %s", got, want)
		}
	})
}

func (r *replica) failLivenessProbe() {
	r.AddHealthzCheck("database", func() error { return errors.New("connection refused") })
	r.checkProbe("with a failing check", "/healthz", "database")
}

func TestOnlyALeaderThatHasJustFailedItsLivenessProbeDelaysItsExit(t *testing.T) {
	for _, test := range []struct {
		reason    string
		args      []string
		isStandby bool
		failedAgo time.Duration // zero if no probe fails
		want      time.Duration
	}{
		{reason: "a restart by the kubelet", failedAgo: time.Second, want: 6 * time.Second},
		{reason: "a rollout"},
		{reason: "a rollout long after a failure", failedAgo: time.Minute},
		{reason: "a standby has nothing to hand over", isStandby: true, failedAgo: time.Second},
		{reason: "there is no standby without leader election", args: []string{"--leader-elect=false"}, failedAgo: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := newAPIServer()
			if test.isStandby {
				startReplica(t, server)
			}
			r := startReplica(t, server, test.args...)
			if test.failedAgo > 0 {
				r.failLivenessProbe()
				advance(test.failedAgo)
			}
			start := time.Now()

			r.cancel()

			synctest.Wait()
			if holder := leaseHolder(server); holder != "" && !test.isStandby {
				t.Errorf("%s: got the holder %q, want the Lease released at once", test.reason, holder)
			}
			<-r.done
			if got := time.Since(start); got != test.want || r.err != nil {
				t.Errorf("%s: Run returned %v after %s, want nil after %s", test.reason, r.err, got, test.want)
			}
		})
	}
}

func TestStandbyWaitsForTheLeaseOfACrashedLeaderToExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		server.put(t, "leases", leaseHeldBy("crashed"))
		expiry := time.Now().Add(15 * time.Second)
		r := startReplica(t, server)

		advance(time.Until(expiry) - time.Millisecond)
		r.checkReconciled("before the Lease expires")
		advance(maxAcquireInterval + time.Second) // the extra second is for confirming the caches
		r.checkReconciled("after the Lease has expired", "prod/web")
	})
}

func TestStandbyShutsDownAtOnceAndLeavesTheLeaseAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		startReplica(t, server)
		leader := leaseHolder(server)
		standby := startReplica(t, server)

		standby.cancel()

		checkError(t, "Run", standby.result(), "")
		if got := leaseHolder(server); got == "" || got != leader {
			t.Errorf("got the holder %q, want still the leader %q", got, leader)
		}
	})
}

func TestWithoutLeaderElectionNoLeaseIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))

		r := startReplica(t, server, "--leader-elect=false", "--watch-canary-interval=0")

		r.checkReconciled("after the start", "prod/web")
		if got := len(server.list("leases")); got != 0 {
			t.Errorf("got %d Leases, want none", got)
		}
	})
}

// startWithBlockedReconcile starts a leader whose one reconcile runs until finish is called.
func startWithBlockedReconcile(t *testing.T, server *apiServer) (r *replica, finish func()) {
	blocked, finish := context.WithCancel(t.Context())
	server.put(t, "webapps", webApp("prod", "web"))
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
		server := newAPIServer()
		r, finish := startWithBlockedReconcile(t, server)

		r.cancel()
		advance(r.options.ShutdownTimeout - time.Second) // longer than the Lease lasts
		checkError(t, "Run during the reconcile", r.result(), errRunning.Error())
		checkError(t, "a write during the reconcile", r.write("last"), "")
		r.checkProbe("during the shutdown", "/readyz", "shutdown")
		r.checkProbe("during the shutdown", "/healthz", "")

		finish()
		checkError(t, "Run after the reconcile", r.result(), "")
		if got := leaseHolder(server); got != "" {
			t.Errorf("got the holder %q, want a released Lease", got)
		}
	})
}

func TestShutdownCancelsReconcilesInTimeToReleaseTheLease(t *testing.T) {
	for timeout, wantCanceledAfter := range map[string]time.Duration{"30s": 25 * time.Second, "2s": time.Second} {
		t.Run(timeout, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := newAPIServer()
				l := startBusyLeader(t, server, "--shutdown-timeout="+timeout)

				l.cancel()
				advance(wantCanceledAfter - time.Millisecond)
				l.checkCanceled("while the reconcile may still finish", 1)
				advance(time.Millisecond)
				l.checkCanceled("after that", 2)

				checkError(t, "Run", l.result(), "")
				if got := leaseHolder(server); got != "" {
					t.Errorf("got the holder %q, want a released Lease", got)
				}
			})
		})
	}
}

func TestLosingTheLeaseCutsTheShutdownShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		l := startBusyLeader(t, server)

		l.cancel()
		server.hang(isForLeases)
		advance(renewDeadline)

		l.checkCanceled("at the renew deadline", 2)
		checkError(t, "Run", l.result(), "leader election lost")
	})
}

func TestShutdownTimeoutRejectsWritesAndKeepsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r, _ := startWithBlockedReconcile(t, server)
		leader := leaseHolder(server)

		r.cancel()
		advance(r.options.ShutdownTimeout)

		checkError(t, "Run", r.result(), "still running after --shutdown-timeout")
		checkError(t, "a write", r.write("late"), notLeader)
		if got := leaseHolder(server); got == "" || got != leader {
			t.Errorf("got the holder %q, want still %q", got, leader)
		}

		standby := startReplica(t, server)
		advance(leaseDuration + maxAcquireInterval)
		checkError(t, "a standby's write after the Lease has expired", standby.write("next"), "")
	})
}

// kubectl steadwatch uses the labels of the Lease to find the leader that reconciles an object.
func TestLeaseHasTheLabelsThatThePluginReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		config := &rest.Config{Host: "http://apiserver", Transport: server}
		config.ContentType = "application/json"
		e, err := newElection(config, parseOptions(t, "--shard=blue", "--leader-election-namespace=system"), metrics.NewRequests(""))
		if err != nil {
			t.Fatal(err)
		}
		setResourceLabel(e, webApps)
		setResourceLabel(e, corev1.SchemeGroupVersion.WithResource("pods"))

		stop := e.Start(t.Context())
		defer stop()
		synctest.Wait()

		want := map[string]string{
			"steadwatch.tejo.dev/manager":    "test",
			"steadwatch.tejo.dev/debug-port": "8082",
			apis.ShardLabel:                  "blue",
			"platform.tejo.dev/webapps":      "reconciled",
			"core/pods":                      "reconciled",
		}
		if diff := cmp.Diff(want, server.list("leases")[0].GetLabels()); diff != "" {
			t.Errorf("labels (-want +got):\n%s", diff)
		}
	})
}

// An admission webhook that is down and fails open delays every write by its timeout.
func TestSlowLeaseKeepsItsLeader(t *testing.T) {
	for _, delay := range []time.Duration{4 * time.Second, 5 * time.Second, 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			server := newAPIServer()
			slow := roundtrip.Func(func(r *http.Request) (*http.Response, error) {
				if r.Method != http.MethodGet && strings.Contains(r.URL.Path, "/leases") {
					select {
					case <-time.After(delay):
					case <-r.Context().Done():
						return nil, r.Context().Err()
					}
				}
				return server.RoundTrip(r)
			})
			leader, standby := newReplica(t, slow), newReplica(t, slow)
			leader.start()
			standby.start()

			advance(10 * time.Minute)

			checkError(t, fmt.Sprint("the leader's write, with a delay of ", delay), leader.write("a"), "")
			checkError(t, "the standby's write", standby.write("b"), notLeader)
			leader.checkProbe("after 10 minutes", "/healthz", "")
		})
	}
}
