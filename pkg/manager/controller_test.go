package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

var secrets = corev1.SchemeGroupVersion.WithResource("secrets")

// reconcileWebApps returns the SetupFunc for a controller of WebApps.
func reconcileWebApps(reconcile controller.ReconcileFunc) SetupFunc {
	return func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
		primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Sharded: true})
		primary.AddEventHandler(queue.EnqueueSelf())
		return Controller{Primary: primary, Reconcile: reconcile}, nil
	}
}

// counting returns a reconcile function that counts its calls.
func counting(calls *atomic.Int32) controller.ReconcileFunc {
	return func(context.Context, cache.ObjectName) (controller.Result, error) {
		calls.Add(1)
		return controller.Result{}, nil
	}
}

func (r *replica) checkBody(address, path, text string, want bool) {
	r.t.Helper()
	if body := r.get(address, path).Body.String(); strings.Contains(body, text) != want {
		r.t.Errorf("%s: got %q, want that it contains %q to be %t", path, body, text, want)
	}
}

func TestAddReturnsEachErrorAndLeavesNothingBehind(t *testing.T) {
	requesting := func(o shared.Options, index string) SetupFunc {
		return func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, o)
			queue.EnqueueByIndex(primary.GetIndexer(), index)
			return Controller{Primary: primary, Reconcile: succeed}, nil
		}
	}
	tests := []struct {
		name, controller string
		setup            SetupFunc
		wantErrs         []string
	}{
		{"a name that is in use", "webapp", reconcileWebApps(succeed), []string{"add controller webapp: name is already in use"}},
		{
			"an error of the setup function", "second",
			func(*shared.Scope, *controller.Queue) (Controller, error) {
				return Controller{}, errors.New("no token")
			},
			[]string{"no token"},
		},
		{
			"pausable without a primary", "second",
			func(*shared.Scope, *controller.Queue) (Controller, error) {
				return Controller{Pausable: true, Reconcile: succeed}, nil
			},
			[]string{"set Controller.Primary"},
		},
		{"no reconcile function", "second", reconcileWebApps(nil), []string{"returned a nil reconcile function"}},
		{
			"a primary that is not sharded", "second", requesting(shared.Options{}, cache.NamespaceIndex),
			[]string{"requires a primary informer with Options.Sharded"},
		},
		{
			"an invalid selector and an unknown index", "second",
			requesting(shared.Options{LabelSelector: "a in", Sharded: true}, "typo"),
			[]string{"informer for webapps.platform.tejo.dev", `index "typo" does not exist`},
		},
	}
	for _, test := range tests {
		for _, afterRun := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, after Run: %t", test.name, afterRun), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newReplica(t, newAPIServer(), "--shard=blue")
					r.addController("webapp", controller.Options{}, nil)
					if afterRun {
						r.start()
					}

					err := r.Add(t.Context(), test.controller, controller.Options{}, test.setup)

					for _, want := range test.wantErrs {
						checkError(t, "Add", err, want)
					}
					synctest.Wait()
					controllers, informers := len(r.controllers.registry.list()), len(r.clusters.ownFactory.Informers())
					if controllers != 1 || informers != 1 {
						t.Errorf("got %d controllers and %d informers, want only those from before", controllers, informers)
					}
				})
			})
		}
	}
}

func TestControllerIsAddedAndStoppedWhileTheManagerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		r.start()
		ctx, stop := context.WithCancel(t.Context())
		var calls atomic.Int32

		checkError(t, "Add", r.Add(ctx, "late", controller.Options{}, reconcileWebApps(counting(&calls))), "")
		advance(3 * time.Second)

		r.checkBody(metricsAddress, "/metrics", `workqueue_adds_total{name="late"} 1`, true)
		r.checkBody(debugAddress, "/debug/queue", "webapps.platform.tejo.dev", true)
		got := server.list("leases")
		if !strings.Contains(fmt.Sprint(got[0].GetLabels(), got[1].GetLabels()), "platform.tejo.dev/webapps") {
			t.Errorf("got the Leases %v, want one by which kubectl steadwatch finds the controller", got)
		}

		stop()
		server.put(t, "webapps", webApp("prod", "later"))

		if got := calls.Load(); got != 1 {
			t.Errorf("got %d reconciles, want 1", got)
		}
		r.checkBody(metricsAddress, "/metrics", `"late"`, false)
		r.checkBody(metricsAddress, "/metrics", "steadwatch_informer_", false)
		r.checkBody(debugAddress, "/debug/queue", "webapps", false)
		r.checkProbe("after the stop", "/readyz", "")
		checkError(t, "Run", r.result(), errRunning.Error())
	})
}

func TestReplacementWaitsForTheReconcilesOfItsPredecessor(t *testing.T) {
	for name, test := range map[string]struct{ takes, want time.Duration }{
		"which may finish":              {takes: 10 * time.Second, want: 9 * time.Second},
		"which are canceled in the end": {takes: time.Hour, want: 25 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := newAPIServer()
				server.put(t, "webapps", webApp("prod", "web"))
				r := newReplica(t, server)
				ctx, stop := context.WithCancel(t.Context())
				var lastRead error
				setUp := func(scope *shared.Scope, q *controller.Queue) (Controller, error) {
					primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
					primary.AddEventHandler(q.EnqueueSelf())
					reconcile := func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
						select {
						case <-time.After(test.takes):
						case <-ctx.Done():
						}
						_, lastRead = primary.Get(key)
						return controller.Result{}, nil
					}
					return Controller{Primary: primary, Reconcile: reconcile}, nil
				}
				err := r.Add(ctx, "webapp", controller.Options{}, setUp)
				checkError(t, "Add", err, "")
				r.start()

				stop()
				start := time.Now()
				r.addController("webapp", controller.Options{}, nil)

				if got := time.Since(start).Round(time.Second); got != test.want {
					t.Errorf("Add took %s, want %s", got, test.want)
				}
				checkError(t, "the last read of the predecessor", lastRead, "")
				advance(time.Second)
				r.checkReconciled("by the replacement", "prod/web")
			})
		})
	}
}

// In this test, the reconcile of each WebApp reads the resource that has the same name as the
// WebApp.
func TestForbiddenInformerOfAReconcileHoldsUpOnlyItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.reject(func(r request) bool { return r.resource == "secrets" })
		r := newReplica(t, server)
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			return reconcileWebApps(func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
				resource := corev1.SchemeGroupVersion.WithResource(key.Name)
				_, err := shared.Namespaced[*metav1.PartialObjectMetadata](scope, resource, shared.Options{}).Get(key)
				if apierrors.IsNotFound(err) {
					err = nil
				}
				return controller.Result{}, err
			})(scope, queue)
		})
		r.start()

		server.put(t, "webapps", webApp("prod", "secrets"))
		server.put(t, "webapps", webApp("prod", "configmaps"))
		advance(time.Minute)

		r.checkReconciled("while Secrets are forbidden", "prod/configmaps")
		r.checkProbe("while Secrets are forbidden", "/readyz", "")
		r.checkBody(debugAddress, "/debug/explain?key=prod/secrets", "retrying: the cache of secrets has not synced", true)
		r.checkBody(debugAddress, "/debug/explain?key=prod/configmaps", "converged:", true)

		server.reject(nil)
		advance(time.Minute)
		r.checkReconciled("afterwards", "prod/configmaps", "prod/secrets")
	})
}

func TestControllerThatCannotSyncLeavesARunningProcessReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.reject(func(r request) bool { return r.resource == "secrets" })
		r := startReplica(t, server)

		r.mustAdd("secret", controller.Options{}, func(scope *shared.Scope,
			_ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*corev1.Secret](scope, secrets, shared.Options{})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		server.put(t, "webapps", webApp("prod", "web"))

		r.checkProbe("with a controller that cannot sync", "/readyz", "")
		r.checkReconciled("by the other controller", "prod/web")
	})
}

func TestControllerWithoutAPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, newAPIServer())
		r.mustAdd("external", controller.Options{}, func(_ *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			queue.Add(cache.NewObjectName("", "account"))
			return Controller{Reconcile: succeed}, nil
		})

		r.start()

		r.checkReconciled("after the start", "account")
		r.checkBody(debugAddress, "/debug/queue", "external: 0 processing", true)
		r.checkBody(debugAddress, "/debug/pipeline", `"Name":"external"`, true)
	})
}

func TestTasksStartWithTheControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.reject(func(r request) bool { return r.resource == "webapps" })
		r := newReplica(t, server, "--namespaces=allowed,forbidden")
		r.addController("webapp", controller.Options{}, nil)
		var started atomic.Int32
		task := func(context.Context) error {
			started.Add(1)
			return nil
		}
		r.AddTask(task)
		r.start()
		if got := started.Load(); got != 0 {
			t.Errorf("%d tasks have started before any cache has synced, want none", got)
		}

		server.reject(func(r request) bool { return r.namespace == "forbidden" })
		advance(maxListBackoff)
		r.AddTask(task)
		synctest.Wait()

		if got := started.Load(); got != 2 {
			t.Errorf("%d tasks have started while one namespace is forbidden, want 2", got)
		}
	})
}

func TestNothingCanBeAddedAfterRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplica(t, newAPIServer())
		r.cancel()
		checkError(t, "Run", r.result(), "")

		_, err := r.AddCluster(t.Context(), "east", &rest.Config{})

		checkError(t, "AddCluster", err, "the manager has stopped")
		checkError(t, "Add", r.Add(t.Context(), "late", controller.Options{}, reconcileWebApps(succeed)), "the manager has stopped")
		checkError(t, "a second Run", r.Run(t.Context()), "can be run only once")
	})
}

// A synctest bubble fails if a goroutine is still running at its end. This test stops only Run and
// cancels no other context, so it fails if Run leaves a goroutine behind.
func TestNothingOutlivesRun(t *testing.T) {
	for _, isStandby := range []bool{false, true} {
		t.Run(fmt.Sprint("standby: ", isStandby), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := newAPIServer()
				if isStandby {
					holdLease(t, server)
				}
				r := newReplica(t, server)
				east, err := r.AddCluster(context.Background(), "east", clusterConfig(newAPIServer()))
				checkError(t, "AddCluster", err, "")
				checkError(t, "Add", r.Add(context.Background(), "copy", controller.Options{}, copyTo(east, succeed)), "")
				r.start()

				r.cancel()

				checkError(t, "Run", r.result(), "")
				if got := r.clusters.monitor.Informers(); len(got) != 0 {
					t.Errorf("got the running informers %v, want none", got)
				}
			})
		})
	}
}

func TestRunReturnsTheErrorOfEachServer(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := newReplica(t, newAPIServer())
	r.options.MetricsAddress, r.options.DebugAddress = "no port", "nor here"
	listener.Close()
	r.servers.serve(&http.Server{Addr: "closed"}, listener)

	err = r.Run(t.Context())

	for _, want := range []string{"serve closed", "no port", "nor here"} {
		checkError(t, "Run", err, want)
	}
}

func TestZeroOptionsAreSaneAndKeepTheConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		config := clusterConfig(server)
		config.QPS, config.Burst, config.UserAgent, config.Timeout = 7, 9, "platform/v3", time.Hour
		m, err := New(&Options{Name: "test", Config: config})
		if err != nil {
			t.Fatal(err)
		}
		r := &replica{Manager: m, t: t, done: make(chan struct{})}
		r.addController("webapp", controller.Options{}, nil)

		r.start()

		r.checkReconciled("with zero options", "prod/web")
		if got := len(server.list("leases")); got != 2 {
			t.Errorf("got %d Leases, want those of the election and of the canary", got)
		}
		got := fmt.Sprintln(m.Config.QPS, m.Config.Burst, m.Config.UserAgent, m.Config.Timeout)
		if want := "7 9 platform/v3 1h0m0s\n"; got != want {
			t.Errorf("got the QPS, burst, user agent and timeout %q, want %q", got, want)
		}
	})
}

func clusterConfig(server http.RoundTripper) *rest.Config {
	return &rest.Config{Host: "http://other", Transport: server, ContentConfig: rest.ContentConfig{ContentType: runtime.ContentTypeJSON}}
}

// copyTo returns the SetupFunc for a controller of WebApps that needs the Secrets of another
// cluster.
func copyTo(cluster *shared.Factory, reconcile controller.ReconcileFunc) SetupFunc {
	return func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
		shared.Namespaced[*corev1.Secret](scope.In(cluster), secrets, shared.Options{})
		return reconcileWebApps(reconcile)(scope, queue)
	}
}

func TestClusterThatGoesDownIsReportedByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, eastServer := newAPIServer(), newAPIServer()
		own.put(t, "webapps", webApp("prod", "web"))
		r := startReplica(t, own)
		ctx, removeCluster := context.WithCancel(t.Context())
		east, err := r.AddCluster(ctx, "east", clusterConfig(eastServer))
		checkError(t, "AddCluster", err, "")
		checkError(t, "Add", r.Add(ctx, "copy", controller.Options{}, copyTo(east, succeed)), "")
		const series = `steadwatch_informer_stale{resource="secrets",watched_cluster="east",watched_namespace=""}`
		advance(time.Second)
		r.checkMetrics("at first", map[string]string{series: "0"})

		eastServer.reject(func(request) bool { return true })
		advance(2 * time.Minute)

		r.checkMetrics("during the outage", map[string]string{series: "1"})
		r.checkProbe("during the outage", "/readyz", "")
		const stale = "the cache of secrets in cluster east is stale"
		r.checkBody(debugAddress, "/debug/explain?kind=webapps&key=prod/web", "broken: "+stale, true)
		// The query selects the kind by the name of the other controller.
		r.checkBody(debugAddress, "/debug/explain?kind=webapp&key=prod/web", "converged:", true)
		r.checkBody(debugAddress, "/debug/explain?kind=webapp&key=prod/web", "? elsewhere   "+stale, true)
		r.checkBody(debugAddress, "/debug/pipeline?kind=webapp", `"Cluster":"east"`, true)

		removeCluster()
		synctest.Wait()
		r.checkBody(metricsAddress, "/metrics", "east", false)
		_, err = r.AddCluster(t.Context(), "east", clusterConfig(eastServer))
		checkError(t, "adding it again", err, "")
		_, err = r.AddCluster(t.Context(), "east", clusterConfig(eastServer))
		checkError(t, "adding it twice", err, "name is already in use")
	})
}

func TestExplainPointsToAClusterThatIsFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		eastServer := newAPIServer()
		eastServer.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, newAPIServer())
		east, err := r.AddCluster(t.Context(), "east", clusterConfig(eastServer))
		checkError(t, "AddCluster", err, "")
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			return reconcileWebApps(succeed)(scope.In(east), queue)
		})
		r.start()

		all := func(request) bool { return true }
		eastServer.hang(all)
		eastServer.reject(all) // silences the watches that are open

		const path = "/debug/explain?key=prod/web"
		r.checkBody(debugAddress, path, "? API server  cluster east: no response within 5s", true)
		advance(2 * time.Minute)
		r.checkBody(debugAddress, path, "→ Check that the API server of cluster east responds", true)
		r.checkBody(debugAddress, path, "? elsewhere", false) // the informer of other shards has the same error
	})
}

// A reconcile can still be running after its cluster is removed. If it opened a connection then,
// the connection would never be closed.
func TestRemovedClusterKeepsNoLateConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplica(t, newAPIServer())
		ctx, removeCluster := context.WithCancel(t.Context())
		client, server := net.Pipe()
		defer server.Close()
		east, err := r.AddCluster(ctx, "east", &rest.Config{Dial: func(context.Context, string, string) (net.Conn, error) {
			removeCluster()
			synctest.Wait()
			return client, nil
		}})
		checkError(t, "AddCluster", err, "")

		_, err = east.ClientConfig().Dial(t.Context(), "tcp", "east:443")

		checkError(t, "Dial", err, "cluster east was removed")
		if server.SetDeadline(time.Time{}) == nil { // it fails if either end is closed
			t.Error("got an open connection, want it closed")
		}
	})
}

func TestOnlyTheLeaderWritesToAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		release := holdLease(t, server)
		r := newReplica(t, server)
		east, err := r.AddCluster(t.Context(), "east", clusterConfig(newAPIServer()))
		checkError(t, "AddCluster", err, "")
		var calls atomic.Int32
		r.mustAdd("copy", controller.Options{}, copyTo(east, counting(&calls)))
		server.put(t, "webapps", webApp("prod", "web"))
		r.start()
		write := func() error {
			client := coreclient.NewForConfigOrDie(east.ClientConfig()).ConfigMaps("prod")
			_, err := client.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "copy"}}, metav1.CreateOptions{})
			return err
		}

		checkError(t, "the write of a standby", write(), "not the leader")

		release()
		advance(time.Minute)
		checkError(t, "the write of the leader", write(), "")
		if calls.Load() == 0 {
			t.Error("got no reconcile after the takeover, want one")
		}
	})
}

func TestAddingFailsOnceItsContextIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		ctx, stop := context.WithCancel(t.Context())
		checkError(t, "Add", r.Add(ctx, "slow", controller.Options{}, reconcileWebApps(taking(10*time.Second))), "")
		r.start()
		stop()

		_, err := r.AddCluster(ctx, "east", clusterConfig(server))
		checkError(t, "AddCluster", err, "context canceled")
		checkError(t, "Add", r.Add(ctx, "late", controller.Options{}, reconcileWebApps(succeed)), "context canceled")

		ctx, stop = context.WithTimeout(t.Context(), time.Second)
		defer stop()
		checkError(t, "Add behind a predecessor", r.Add(ctx, "slow", controller.Options{}, reconcileWebApps(succeed)), "deadline exceeded")
	})
}

// taking returns a reconcile function that takes the given time.
func taking(d time.Duration) controller.ReconcileFunc {
	return func(context.Context, cache.ObjectName) (controller.Result, error) {
		time.Sleep(d)
		return controller.Result{}, nil
	}
}

func TestClusterOutlivesTheReconcilesThatStopWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		// parent is canceled early in the shutdown, because its controller is idle.
		var parent context.Context
		r.mustAdd("parent", controller.Options{}, func(scope *shared.Scope,
			_ *controller.Queue) (Controller, error) {
			parent = scope.Context()
			return Controller{Reconcile: succeed}, nil
		})
		east, err := r.AddCluster(parent, "east", clusterConfig(newAPIServer()))
		checkError(t, "AddCluster", err, "")
		lastRead := errRunning
		setUp := func(scope *shared.Scope, q *controller.Queue) (Controller, error) {
			copies := shared.Namespaced[*corev1.Secret](scope.In(east), secrets, shared.Options{})
			return reconcileWebApps(func(context.Context, cache.ObjectName) (controller.Result, error) {
				time.Sleep(10 * time.Second)
				lastRead = copies.ListError("prod", nil)
				return controller.Result{}, nil
			})(scope, q)
		}
		err = r.Add(parent, "copy", controller.Options{}, setUp)
		checkError(t, "Add", err, "")
		r.start()

		r.cancel()
		advance(10 * time.Second)

		checkError(t, "Run", r.result(), "")
		checkError(t, "the last read of the reconcile", lastRead, "")
	})
}

func TestRunReturnsAlthoughAnEventHandlerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			_ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
			primary.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(any) { <-t.Context().Done() }})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		r.start()

		r.cancel()
		advance(cancelGracePeriod)

		checkError(t, "Run", r.result(), "an event handler")
	})
}

func TestClusterIsRemovedAlthoughAnEventHandlerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		eastServer := newAPIServer()
		eastServer.put(t, "webapps", webApp("prod", "web"))
		r := startReplica(t, newAPIServer())
		ctx, removeCluster := context.WithCancel(t.Context())
		east, err := r.AddCluster(ctx, "east", clusterConfig(eastServer))
		checkError(t, "AddCluster", err, "")
		apps := shared.Namespaced[*v1alpha1.WebApp](east.NewScope(ctx), webApps, shared.Options{})
		apps.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(any) { <-t.Context().Done() }})
		advance(time.Second)

		removeCluster()
		advance(cancelGracePeriod)

		r.checkBody(metricsAddress, "/metrics", "east", false)
		_, err = r.AddCluster(t.Context(), "east", clusterConfig(eastServer))
		checkError(t, "adding it again", err, "")
	})
}

// If this test fails, it times out, because synctest.Wait does not return while a goroutine waits
// for a mutex.
func TestEndpointsRespondAlthoughAnIndexFunctionHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := newReplica(t, server)
		unblock := make(chan struct{})
		defer close(unblock)
		hang := func(any) ([]string, error) {
			<-unblock
			return nil, nil
		}
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			_ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Indexers: cache.Indexers{"x": hang}})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		r.start()

		server.put(t, "webapps", webApp("prod", "web"))
		advance(11 * time.Second)

		r.checkProbe("meanwhile", "/healthz", "")
		r.checkProbe("meanwhile", "/readyz", "")
		r.checkMetrics("meanwhile", map[string]string{
			`steadwatch_informer_stale{resource="webapps.platform.tejo.dev",watched_namespace=""}`: "1",
		})
		r.checkBody(debugAddress, "/debug/pipeline", "an index function has not returned", true)
		checkError(t, "a write of another kind", r.write("settings"), "")
	})
}

func TestExplainReadsTheStatedPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{LabelSelector: "template"})
			return reconcileWebApps(succeed)(scope, queue)
		})

		r.start()

		r.checkBody(debugAddress, "/debug/explain?key=prod/web", "converged:", true)
	})
}

func TestExplainAsksTheControllerOfTheNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.reject(func(r request) bool { return r.namespace == "forbidden" })
		r := newReplica(t, server)
		for _, namespace := range []string{"allowed", "forbidden"} {
			setUp := func(scope *shared.Scope, _ *controller.Queue) (Controller, error) {
				primary := shared.Namespaced[*corev1.Secret](scope, secrets, shared.Options{Namespace: namespace})
				return Controller{Primary: primary, Reconcile: succeed}, nil
			}
			r.mustAdd(namespace, controller.Options{}, setUp)
		}

		r.start()

		r.checkBody(debugAddress, "/debug/explain?kind=secret&key=forbidden/a", "broken: the cache of secrets is stale", true)
	})
}

func TestExplainShowsTheErrorOfAControllerWithoutAPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, newAPIServer())
		r.mustAdd("external", controller.Options{}, func(_ *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			queue.Add(cache.NewObjectName("prod", "account"))
			return Controller{Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
				return controller.Result{}, errRunning
			}}, nil
		})

		r.start()

		r.checkBody(debugAddress, "/debug/explain?key=prod/account", "retrying: "+errRunning.Error(), true)
	})
}

func TestInformerThatIsRequestedDuringAWriteHasItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		var r *replica
		var late *shared.Informer[*corev1.ConfigMap]
		r = newReplica(t, roundtrip.Func(func(sent *http.Request) (*http.Response, error) {
			if sent.Method == http.MethodPost && strings.HasSuffix(sent.URL.Path, "/configmaps") {
				late = shared.Namespaced[*corev1.ConfigMap](r.clusters.ownFactory.NewScope(t.Context()), configMaps, shared.Options{})
				synctest.Wait()
				server.reject(func(r request) bool { return r.isWatch })
			}
			return server.RoundTrip(sent)
		}))
		r.start()

		created := configMap("prod", "new")
		_, err := coreclient.NewForConfigOrDie(r.Config).ConfigMaps("prod").Create(t.Context(), created, metav1.CreateOptions{})
		checkError(t, "Create", err, "")

		_, err = late.Get(cache.MetaObjectToName(created))
		checkError(t, "Get", err, "")
	})
}

func TestReconcileThatIgnoresItsDeadlineBlocksItsSuccessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "a"))
		r := newReplica(t, server, "--reconcile-timeout=10s")
		release := make(chan struct{})
		defer close(release)
		var running atomic.Int32
		setup := reconcileWebApps(func(context.Context, cache.ObjectName) (controller.Result, error) {
			running.Add(1)
			defer running.Add(-1)
			<-release // for example, an SDK call without a context
			return controller.Result{}, nil
		})
		old, remove := context.WithCancel(t.Context())
		checkError(t, "Add", r.Add(old, "webapp", controller.Options{}, setup), "")
		r.start()
		advance(time.Minute)
		remove()
		go func() { _ = r.Add(t.Context(), "webapp", controller.Options{}, setup) }()
		advance(time.Minute)
		if got := running.Load(); got != 1 {
			t.Errorf("after replacing the controller: got %d concurrent reconciles of one key, want 1", got)
		}
		r.cancel()
		advance(time.Minute)
		checkError(t, "Run", r.result(), "still running after --shutdown-timeout")
		for _, lease := range server.list("leases") {
			if lease.GetName() == "test" && lease.Object["spec"].(map[string]any)["holderIdentity"] == "" {
				t.Error("got a released Lease, want it left to expire")
			}
		}
	})
}

func TestNegativeQueueOptionsAreRejected(t *testing.T) {
	for field, o := range map[string]controller.Options{"Workers": {Workers: -1}, "ReconcileTimeout": {ReconcileTimeout: -1}} {
		checkError(t, "Add", newReplica(t, newAPIServer()).Add(t.Context(), "webapp", o, reconcileWebApps(succeed)), "Options."+field)
	}
}
