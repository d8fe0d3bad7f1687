package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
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

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// maxListBackoff is the longest time for which an informer waits after a failed list.
const maxListBackoff = 30 * time.Second

func TestRunFailsIfAnAddressIsTaken(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	r := newReplica(t, newAPIServer())
	r.options.HealthAddress, r.options.MetricsAddress = "127.0.0.1:0", listener.Addr().String()

	checkError(t, "Run", r.Run(t.Context()), "listen tcp "+listener.Addr().String())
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
			r := newReplica(t, newAPIServer(), "--workers=7", "--reconcile-timeout=1m", "--retry-max-delay=2s")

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
		server := newAPIServer()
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
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			_ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Sharded: true})
			shared.Namespaced[*corev1.ConfigMap](scope, configMaps, shared.Options{})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})

		r.start()
		advance(20 * time.Second)

		mu.Lock()
		defer mu.Unlock()
		if diff := cmp.Diff(map[string]int{"webapps": 5, "configmaps": 5}, got); diff != "" {
			t.Errorf("seconds until the first test watch (-want +got):\n%s", diff)
		}
	})
}

func TestQPSLimitsAllClientsTogether(t *testing.T) {
	tests := []struct {
		name, qps string
		want      time.Duration
	}{
		{"no limit", "0", 0},
		{"a burst of 4, then 2 each second", "2", 3 * time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReplica(t, newAPIServer(), "--leader-elect=false", "--kube-api-qps="+test.qps)

				start := time.Now()
				for n := range 10 { // each with a client of its own
					checkError(t, "a write", r.write(fmt.Sprint("config-", n)), "")
				}

				if got := time.Since(start); got != test.want {
					t.Errorf("10 writes took %s, want %s", got, test.want)
				}
			})
		})
	}
}

func TestReadyOnceTheCachesHaveSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		server.reject(func(r request) bool { return r.resource == "webapps" })
		r := startReplica(t, server)

		r.checkProbe("while the list is forbidden", "/readyz", "webapp")
		r.checkProbe("while the list is forbidden", "/healthz", "") // a restart would not help
		r.checkReconciled("while the list is forbidden")

		server.reject(nil)
		advance(maxListBackoff)
		r.checkProbe("after the list", "/readyz", "")
		r.checkReconciled("after the list", "prod/web")
	})
}

func TestForbiddenListHoldsUpOnlyItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		for _, namespace := range []string{"allowed", "forbidden", "unwatched"} {
			server.put(t, "webapps", webApp(namespace, "web"))
		}
		server.reject(func(r request) bool { return r.resource == "secrets" && r.namespace == "forbidden" })
		r := newReplica(t, server, "--namespaces=allowed,forbidden")
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
			primary.AddEventHandler(queue.EnqueueSelf())
			shared.Namespaced[*corev1.Secret](scope, corev1.SchemeGroupVersion.WithResource("secrets"), shared.Options{})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		r.start()

		r.checkProbe("while one list is forbidden", "/readyz", "")
		r.checkReconciled("while one list is forbidden", "allowed/web")

		server.reject(nil)
		advance(maxListBackoff)
		r.checkReconciled("after the list", "allowed/web", "forbidden/web")
	})
}

func TestAddedChecksFailOnlyTheirProbe(t *testing.T) {
	tests := []struct {
		name             string
		add              func(*Manager, string, func() error)
		failing, passing string
	}{
		{"liveness", (*Manager).AddHealthzCheck, "/healthz", "/readyz"},
		{"readiness", (*Manager).AddReadyzCheck, "/readyz", "/healthz"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReplica(t, newAPIServer())
				test.add(r.Manager, "database", func() error { return errors.New("connection refused") })
				r.start()

				r.checkProbe("with a failing check", test.failing, "database")
				r.checkProbe("with a failing check", test.passing, "")
			})
		})
	}
}

func TestSilentWatchesCauseARelistAndFailLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := startReplica(t, server, "--watch-canary-interval=10s", "--watch-canary-unhealthy-after=2m", "--watch-idle-timeout=5m")
		r.checkProbe("while watches deliver", "/healthz", "")

		server.reject(func(r request) bool { return r.isWatch })
		server.put(t, "webapps", webApp("prod", "web"))
		r.checkReconciled("before the canary's next write")

		// The write at 10 s counts as missed at 20 s. The consistency check takes 75 s, and the relist follows
		// within 2 s. Without the canary, the informer would notice nothing for 5 minutes.
		advance(100 * time.Second)
		r.checkReconciled("after a missed write", "prod/web")
		r.checkProbe("after a missed write", "/healthz", "")

		advance(30 * time.Second)
		r.checkProbe("two minutes after the missed write", "/healthz", "watches")
	})
}

func TestTaskStartsOnTheLeaderAfterTheCachesHaveSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.reject(func(r request) bool { return r.resource == "webapps" })
		startWithTask := func() (started *atomic.Bool) {
			started = new(atomic.Bool)
			r := newReplica(t, server)
			r.addController("webapp", controller.Options{}, nil)
			r.AddTask(func(context.Context) error {
				started.Store(true)
				return nil
			})
			r.start()
			return started
		}
		onLeader := startWithTask()
		onStandby := startWithTask()

		if onLeader.Load() {
			t.Error("the task has started, want it to wait for the caches")
		}
		server.reject(nil)
		advance(maxListBackoff)
		if leader, standby := onLeader.Load(), onStandby.Load(); !leader || standby {
			t.Errorf("the task has started on the leader: %t, and on the standby: %t; want only on the leader", leader, standby)
		}
	})
}

func TestOnlyAnErrorOfATaskBeforeTheShutdownFailsRun(t *testing.T) {
	errTask := errors.New("the task has failed")
	tests := []struct {
		name                  string
		task                  func(context.Context) error
		wantBefore, wantAfter error // what Run has returned before and after its context is canceled
	}{
		{
			name:       "it fails",
			task:       func(context.Context) error { return errTask },
			wantBefore: errTask, wantAfter: errTask,
		},
		{
			name:       "it finishes",
			task:       func(context.Context) error { return nil },
			wantBefore: errRunning,
		},
		{
			name: "it fails during the shutdown",
			task: func(ctx context.Context) error {
				<-ctx.Done()
				return errTask
			},
			wantBefore: errRunning,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := newAPIServer()
				r := newReplica(t, server)
				r.addController("webapp", controller.Options{}, nil)
				r.AddTask(test.task)
				r.start()

				if err := r.result(); !errors.Is(err, test.wantBefore) {
					t.Errorf("before the shutdown: got the result %v, want %v", err, test.wantBefore)
				}
				r.cancel()
				if err := r.result(); !errors.Is(err, test.wantAfter) {
					t.Errorf("after the shutdown: got the result %v, want %v", err, test.wantAfter)
				}
				if got := leaseHolder(server); got != "" {
					t.Errorf("got the holder %q, want a released Lease", got)
				}
			})
		})
	}
}

func TestEventsNameTheManagerAsTheirSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := startReplica(t, server)

		r.NewRecorder(runtime.NewScheme()).Event(webApp("prod", "web"), corev1.EventTypeNormal, "Created", "created a Service")
		synctest.Wait()

		events := server.list("events")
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
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		r.addController("webapp", controller.Options{}, func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, r.writeWithContext(ctx, "config")
		})
		r.start()

		got := r.get(debugAddress, "/debug/explain?kind=webapp&key=prod/web").Body.String()

		for _, want := range []string{"converged: ", "this process is the leader", "POST configmaps 200"} {
			if !strings.Contains(got, want) {
				t.Errorf("got the explanation %q, want it to contain %q", got, want)
			}
		}
	})
}

// Projects that come from kubebuilder pass this address.
func TestAddressZeroDisablesAServer(t *testing.T) {
	options := parseOptions(t, "--metrics-bind-address=0", "--health-probe-bind-address=0", "--debug-bind-address=0")
	servers := &serverSet{options: options, fail: func(err error) { t.Errorf("got the error %q, want no attempt to listen", err) }}
	stop := servers.start(t.Context())
	stop()
}
