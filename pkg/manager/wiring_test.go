package manager

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// The tests in this file check that the Manager connects its parts and passes its options to them.
// The behavior of each part is tested in pkg/process.

func TestRunFailsWithTheErrorsOfItsServers(t *testing.T) {
	r := newReplica(t, testapi.NewServer())
	r.options.HealthAddress = "no port"
	r.options.MetricsAddress = "nor here"
	r.options.DebugAddress = "nor there"

	err := r.Run(t.Context())

	for _, want := range []string{"no port", "nor here", "nor there"} {
		testapi.CheckError(t, "Run", err, want)
	}
}

func TestOnlyTheHolderOfTheLeaseReconcilesAndWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const notLeader, leaderSeries = "this process is not the leader", `leader_election_master_status{name="test"}`
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))
		release := testapi.HoldLease(t, server)
		r := startReplica(t, server, "--leader-elect-lease-duration=15s")
		r.checkReconciled("as a standby")
		r.CheckMetrics("as a standby", map[string]string{leaderSeries: "0", `workqueue_adds_total{name="webapp"}`: "0"})
		testapi.CheckError(t, "the write of a standby", r.write("first"), notLeader)

		release()
		testapi.Advance(maxAcquireInterval + time.Second) // the extra second is for confirming the caches
		r.checkReconciled("as the leader", "prod/web")
		r.CheckMetrics("as the leader", map[string]string{leaderSeries: "1"})
		testapi.CheckError(t, "the write of the leader", r.write("second"), "")

		server.Reject(testapi.IsForLeases)
		testapi.Advance(10 * time.Second)
		testapi.CheckError(t, "a write after the renew deadline", r.write("third"), notLeader)
		testapi.CheckError(t, "Run", r.Result(), "leader election lost")
	})
}

func TestLosingTheLeaseCancelsTasksAndReconciles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		_, canceled := startBusyLeader(t, server)

		server.Put(t, "leases", testapi.LeaseHeldBy("other"))
		testapi.Advance(2 * time.Second) // until the next renewal

		if got := canceled.Load(); got != 2 {
			t.Errorf("got %d canceled of the task and the reconcile, want 2", got)
		}
	})
}

// startBusyLeader starts a leader with a task and a reconcile that block until their contexts are canceled.
func startBusyLeader(t *testing.T, server *testapi.Server, args ...string) (r *replica, canceled *atomic.Int32) {
	server.Put(t, "webapps", webApp("prod", "web"))
	r, canceled = newReplica(t, server, args...), new(atomic.Int32)
	waitForCancel := func(ctx context.Context) error {
		<-ctx.Done()
		canceled.Add(1)
		return ctx.Err()
	}
	r.addController("webapp", controller.Options{}, func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
		return controller.Result{}, waitForCancel(ctx)
	})
	r.AddTask(waitForCancel)
	r.start()
	return r, canceled
}

func TestShutdownTimeoutIsForReconcilesAndTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, canceled := startBusyLeader(t, testapi.NewServer(), "--shutdown-timeout=90s")
		r.AddTask(func(context.Context) error {
			<-t.Context().Done()
			return nil
		})
		synctest.Wait()

		r.Cancel()
		testapi.Advance(85*time.Second - time.Millisecond)
		before := canceled.Load()
		testapi.Advance(time.Millisecond)
		if after := canceled.Load(); before != 1 || after != 2 {
			t.Errorf("got %d canceled of the task and the reconcile just before 85s, and then %d, want 1 and 2",
				before, after)
		}
		r.CheckProbe("during the shutdown", "/readyz", "shutdown")
		r.CheckProbe("during the shutdown", "/healthz", "")
		testapi.CheckError(t, "a write during the shutdown", r.write("last"), "")

		testapi.Advance(5 * time.Second)
		testapi.CheckError(t, "Run", r.Result(), "still running after the shutdown timeout")
	})
}

func TestFailureOfAnAddedLivenessCheckLeavesTimeForAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplica(t, testapi.NewServer())
		r.AddHealthzCheck("database", func() error { return errors.New("connection refused") })
		r.CheckProbe("with a failing check", "/healthz", "database")
		start := time.Now()

		r.Cancel()
		<-r.Done

		if got, want := time.Since(start), 6*time.Second; got != want {
			t.Errorf("Run returned after %s, want %s", got, want)
		}
	})
}

func TestWithoutLeaderElectionNoLeaseIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))

		r := startReplica(t, server, "--leader-elect=false", "--watch-canary-interval=0")

		r.checkReconciled("after the start", "prod/web")
		if got := len(server.List("leases")); got != 0 {
			t.Errorf("got %d Leases, want none", got)
		}
	})
}

func TestOnlyAStandbyPaysForAConfirmation(t *testing.T) {
	tests := []struct {
		name      string
		args      []string
		standby   bool
		wantLists int32
	}{
		{name: "elected at the first attempt", wantLists: 1},
		{name: "without leader election", args: []string{"--leader-elect=false"}, wantLists: 1},
		{name: "a standby", standby: true, wantLists: 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := testapi.NewServer()
				server.Put(t, "webapps", webApp("prod", "web"))
				release := func() {}
				if test.standby {
					release = testapi.HoldLease(t, server)
				}
				var lists atomic.Int32
				slowLeases := roundtrip.Func(func(r *http.Request) (*http.Response, error) {
					if strings.Contains(r.URL.Path, "/leases") {
						time.Sleep(50 * time.Millisecond)
					} else if !r.URL.Query().Has("watch") {
						lists.Add(1)
					}
					return server.RoundTrip(r)
				})
				r := newReplica(t, slowLeases, append(test.args, "--shard=*")...)
				r.addController("webapp", controller.Options{}, nil)
				r.start()

				release()
				testapi.Advance(maxAcquireInterval + time.Second)

				r.checkReconciled("after the election", "prod/web")
				if got := lists.Load(); got != test.wantLists {
					t.Errorf("got %d lists, want %d", got, test.wantLists)
				}
			})
		})
	}
}

func TestProcessIsReadyOnceItsCachesHaveSyncedAndStaysReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		isForWebApps := func(r testapi.Request) bool { return r.Resource == "webapps" }
		server.Reject(isForWebApps)
		release := testapi.HoldLease(t, server)
		r := newReplica(t, server)
		r.addController("webapp", controller.Options{}, nil)
		ctx, logged := testapi.WithLog(t.Context())
		r.startWithContext(ctx)
		r.CheckProbe("while the list is forbidden", "/readyz", "webapp")

		server.Reject(nil)
		testapi.Advance(maxListBackoff)
		server.Reject(isForWebApps)
		release()
		testapi.Advance(time.Minute)

		r.CheckProbe("while the new leader cannot confirm its cache", "/readyz", "")
		if want := "Reconciles must wait for a cache that is not ready"; !strings.Contains(logged(), want) {
			t.Errorf("got the log %.2000q, want it to contain %q", logged(), want)
		}
	})
}

func TestDeadlockOfAControllerFailsLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server, "--reconcile-timeout=1m")
		var isDeadlocked atomic.Bool
		r.addController("webapp", controller.Options{}, func(context.Context, cache.ObjectName) (controller.Result, error) {
			if isDeadlocked.Load() {
				<-t.Context().Done()
			}
			return controller.Result{}, nil
		})
		r.start()

		for generation := range int64(2) {
			isDeadlocked.Store(generation > 0)
			for _, name := range []string{"a", "b"} {
				app := webApp("prod", name)
				app.Generation += generation
				server.Put(t, "webapps", app)
			}
			testapi.Advance(10 * time.Minute)
		}

		r.CheckProbe("during the deadlock", "/healthz", "reconciles")
	})
}

func TestSilentWatchesCauseARelistAndFailLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := startReplica(t, server, "--watch-canary-interval=10s", "--watch-canary-fail-after=2m", "--watch-idle-timeout=5m")
		r.CheckProbe("while watches deliver", "/healthz", "")

		server.Reject(func(r testapi.Request) bool { return r.IsWatch })
		server.Put(t, "webapps", webApp("prod", "web"))
		r.checkReconciled("before the canary's next write")

		// The write at 10 s counts as missed at 20 s. The consistency check takes 75 s, and the relist follows
		// within 2 s. Without the canary, the informer would notice nothing for 5 minutes.
		testapi.Advance(100 * time.Second)
		r.checkReconciled("after a missed write", "prod/web")
		r.CheckProbe("after a missed write", "/healthz", "")

		testapi.Advance(30 * time.Second)
		r.CheckProbe("two minutes after the missed write", "/healthz", "watches")
	})
}

func TestCanaryUsesTheLeaseClientOfTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := startReplica(t, server)
		server.Reject(func(r testapi.Request) bool { return r.IsWatch && r.Resource == "leases" }) // silences the watch that is open
		server.Reject(nil)

		testapi.Advance(90 * time.Second) // the Lease client ends a watch after this time

		if got := time.Since(r.canary.LastObserved()); got > time.Minute {
			t.Errorf("got the latest write observed %v ago, want the one that was made while the watch was silent", got)
		}
	})
}

func TestLeaseDescribesTheManagerAndItsControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server, "--shard=blue", "--namespaces=prod", "--watch-canary-interval=0")
		r.start()
		want := map[string]string{
			"steadwatch.tejo.dev/manager":    "test",
			"steadwatch.tejo.dev/debug-port": "",
			apis.ShardLabel:                  "blue",
		}
		if diff := cmp.Diff(want, server.List("leases")[0].GetLabels()); diff != "" {
			t.Errorf("labels without a controller (-want +got):\n%s", diff)
		}

		r.addController("webapp", controller.Options{}, nil)
		testapi.Advance(2 * time.Second) // until the next renewal

		lease := server.List("leases")[0]
		want["platform.tejo.dev/webapps"] = "reconciled"
		if diff := cmp.Diff(want, lease.GetLabels()); diff != "" {
			t.Errorf("labels with a controller (-want +got):\n%s", diff)
		}
		if got, want := lease.GetAnnotations()["steadwatch.tejo.dev/selection"], "--namespaces=prod --shard=blue"; got != want {
			t.Errorf("got the selection %q, want %q", got, want)
		}
	})
}

func TestMetricsOfEachPartHaveTheShardLabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, app := testapi.NewServer(), webApp("prod", "web")
		app.Labels = map[string]string{apis.ShardLabel: "blue"}
		server.Put(t, "webapps", app)
		server.Put(t, "webapps", webApp("prod", "unlabeled"))

		r := startReplica(t, server, "--shard=blue")

		r.checkReconciled("after the start", "prod/web")
		for _, series := range []string{
			`leader_election_master_status{name="test-shard-blue",shard="blue"} 1`,
			`workqueue_adds_total{name="webapp",shard="blue"} 1`,
			`steadwatch_failing_objects{controller="webapp",shard="blue"} 0`,
			`steadwatch_stalled_objects{controller="webapp",shard="blue",stage="worker"} 0`,
			`steadwatch_informer_objects{resource="webapps.platform.tejo.dev",shard="blue",watched_namespace=""} 1`,
			`rest_client_requests_total{code="200",host="apiserver",method="POST",shard="blue"} 2`, // the two Leases
			`steadwatch_canary_last_observed_timestamp_seconds{shard="blue"}`,
			`steadwatch_build_info{go_version=`,
		} {
			r.CheckBody("/metrics", series, true)
		}
	})
}

func TestEventsNameTheManagerAsTheirSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := startReplica(t, server)

		r.NewRecorder(runtime.NewScheme()).Event(webApp("prod", "web"), corev1.EventTypeNormal, "Created", "created a Service")
		synctest.Wait()

		events := server.List("events")
		if len(events) != 1 {
			t.Fatalf("got %d Events, want 1", len(events))
		}
		if got, _, _ := unstructured.NestedString(events[0].Object, "source", "component"); got != "test" {
			t.Errorf("got the source %q, want test", got)
		}
	})
}

func TestExplainShowsTheWritesOfAReconcile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		r.addController("webapp", controller.Options{}, func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, testapi.Write(ctx, r.Config, "config")
		})
		r.start()

		got := r.Get("/debug/explain?kind=webapp&key=prod/web").Body.String()

		for _, want := range []string{"converged: ", "this process is the leader", "POST configmaps 200"} {
			if !strings.Contains(got, want) {
				t.Errorf("got the explanation %q, want it to contain %q", got, want)
			}
		}
	})
}

func TestOptionsOfAControllerOverrideTheFlags(t *testing.T) {
	type effective struct {
		Workers          int
		ReconcileTimeout time.Duration
	}
	tests := []struct {
		name                       string
		options                    controller.Options
		want                       effective
		wantMinDelay, wantMaxDelay time.Duration // after many failures, with jitter
	}{
		{
			name:         "unset",
			want:         effective{Workers: 7, ReconcileTimeout: time.Minute},
			wantMinDelay: time.Second, wantMaxDelay: 2 * time.Second,
		},
		{
			name: "set",
			options: controller.Options{
				Workers:          1,
				ReconcileTimeout: time.Hour,
				RateLimiter:      controller.NewCappedRateLimiter[cache.ObjectName](time.Second, 10*time.Minute),
			},
			want:         effective{Workers: 1, ReconcileTimeout: time.Hour},
			wantMinDelay: 5 * time.Minute, wantMaxDelay: 10 * time.Minute,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newReplica(t, testapi.NewServer(), "--workers=7", "--reconcile-timeout=1m", "--retry-max-delay=2s")

			r.addController("webapp", test.options, nil)

			got := r.controllers.registry.list()[0].queue.Options()
			if diff := cmp.Diff(test.want, effective{got.Workers, got.ReconcileTimeout}); diff != "" {
				t.Errorf("options of the queue (-want +got):\n%s", diff)
			}
			var delay time.Duration
			for range 20 {
				delay = got.RateLimiter.When(cache.NewObjectName("prod", "web"))
			}
			if delay < test.wantMinDelay || delay > test.wantMaxDelay {
				t.Errorf("got a backoff of %s, want %s to %s", delay, test.wantMinDelay, test.wantMaxDelay)
			}
		})
	}
}

func TestWatchIdleTimeoutIsForAllInformers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		var mu sync.Mutex
		got, start := map[string]int{}, time.Now()
		r := newReplica(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if r.URL.Query().Get("timeoutSeconds") == "3" && !strings.HasSuffix(r.URL.Path, "/leases") {
				mu.Lock()
				if resource := path.Base(r.URL.Path); got[resource] == 0 {
					got[resource] = int(time.Since(start).Seconds())
				}
				mu.Unlock()
			}
			return server.RoundTrip(r)
		}), "--watch-idle-timeout=5s")
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, _ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Sharded: true})
			shared.Namespaced[*corev1.ConfigMap](scope, configMaps, shared.Options{})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})

		r.start()
		testapi.Advance(20 * time.Second)

		mu.Lock()
		defer mu.Unlock()
		if diff := cmp.Diff(map[string]int{"webapps": 5, "configmaps": 5}, got); diff != "" {
			t.Errorf("seconds until the first test watch (-want +got):\n%s", diff)
		}
	})
}

func TestOneHangingReconcileOfALeaderFailsNoLivenessCheck(t *testing.T) {
	for _, flag := range []string{"--leader-elect=true", "--leader-elect=false"} {
		testapi.RunInBubble(t, flag, func(t *testing.T) {
			server := testapi.NewServer()
			server.Put(t, "webapps", webApp("prod", "web"))
			r := newReplica(t, server, flag)
			ctx, remove := context.WithCancel(t.Context())
			hanging := reconcileWebApps(func(context.Context, cache.ObjectName) (controller.Result, error) {
				<-t.Context().Done()
				return controller.Result{}, nil
			})
			testapi.CheckError(t, "Add", r.Add(ctx, "removed", controller.Options{}, hanging), "")
			r.start()

			remove()
			testapi.Advance(2 * time.Minute)
			r.CheckProbe("after the removal of the controller", "/healthz", "")
			r.Cancel()
			testapi.Advance(29 * time.Second)
			r.CheckProbe("during the shutdown", "/healthz", "")
		})
	}
}
