package runner

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// versions maps the kind and name of each object to its resourceVersion.
type versions map[string]string

// A new leader must not read objects that are older than the previous leader's writes. Otherwise it
// could undo these writes.
func TestNewLeaderReadsNothingOlderThanItsElection(t *testing.T) {
	faults := []struct {
		name     string
		affects  func(testapi.Request) bool
		duration time.Duration
	}{
		{"silent watch", func(r testapi.Request) bool { return r.IsWatch }, 0},
		{"cut off", func(testapi.Request) bool { return true }, 45 * time.Second},
	}
	missed := map[string]func(*testing.T, *testapi.Server){
		"primary update":     func(t *testing.T, s *testapi.Server) { s.Put(t, "webapps", webApp("prod", "old")) },
		"primary creation":   func(t *testing.T, s *testapi.Server) { s.Put(t, "webapps", webApp("prod", "new")) },
		"primary deletion":   func(_ *testing.T, s *testapi.Server) { s.Delete("webapps", "prod", "old") },
		"secondary update":   func(t *testing.T, s *testapi.Server) { s.Put(t, "configmaps", testapi.ConfigMap("prod", "old")) },
		"secondary creation": func(t *testing.T, s *testapi.Server) { s.Put(t, "configmaps", testapi.ConfigMap("prod", "new")) },
		"secondary deletion": func(_ *testing.T, s *testapi.Server) { s.Delete("configmaps", "prod", "old") },
	}
	for _, fault := range faults {
		for name, change := range missed {
			t.Run(fault.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					server := testapi.NewServer()
					server.Put(t, "webapps", webApp("prod", "web"))
					server.Put(t, "webapps", webApp("prod", "old"))
					server.Put(t, "configmaps", testapi.ConfigMap("prod", "old"))
					release := testapi.HoldLease(t, server)
					reads := startReader(t, server)

					server.Reject(fault.affects)
					change(t, server)
					testapi.Advance(fault.duration)
					server.Reject(nil)
					release()
					testapi.Advance(15 * time.Second) // for the election, the Reflector's backoff and a relist

					want := versions{}
					for _, o := range append(server.List("webapps"), server.List("configmaps")...) {
						want[o.GetKind()+" "+o.GetName()] = o.GetResourceVersion()
					}
					got, _ := reads.Load("reconcile of web")
					if diff := cmp.Diff(want, got); diff != "" {
						t.Errorf("what the first reconcile of web has read (-want +got):\n%s", diff)
					}
				})
			})
		}
	}
}

// startReader starts a replica with a controller that reads all WebApps and ConfigMaps from the
// caches. It returns the versions that were read by the first reconcile of each object.
func startReader(t *testing.T, server *testapi.Server) (reads *sync.Map) {
	reads = new(sync.Map)
	indexers := map[string]cache.Indexer{}
	read := func(reader string) {
		seen := versions{}
		for kind, indexer := range indexers {
			for _, item := range indexer.List() {
				o := item.(metav1.Object)
				seen[kind+" "+o.GetName()] = o.GetResourceVersion()
			}
		}
		reads.LoadOrStore(reader, seen)
	}
	r := newReplica(t, server)
	r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
		primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
		primary.AddEventHandler(queue.EnqueueSelf())
		indexers["WebApp"] = primary.GetIndexer()
		indexers["ConfigMap"] = shared.Namespaced[*corev1.ConfigMap](scope, configMaps, shared.Options{}).GetIndexer()
		return Controller{Primary: primary, Reconcile: func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			read("reconcile of " + key.Name)
			return controller.Result{}, nil
		}}, nil
	})
	r.start()
	return reads
}

// reconcileLog records the controller and key of each reconcile. Queue.Recent is not enough,
// because it drops old entries while other keys are requeued.
type reconcileLog struct {
	mu      sync.Mutex
	entries []string
}

func (l *reconcileLog) recordAs(name string) controller.ReconcileFunc {
	return func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.entries = append(l.entries, name+" "+key.String())
		return controller.Result{}, nil
	}
}

// check compares the recorded reconciles with want, ignoring order and duplicates. want must be
// sorted.
func (l *reconcileLog) check(t *testing.T, when string, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if diff := cmp.Diff(want, slices.Compact(slices.Sorted(slices.Values(l.entries)))); diff != "" {
		t.Errorf("%s: reconciles (-want +got):\n%s", when, diff)
	}
}

func TestUnconfirmedCacheHoldsUpOnlyItsKeysAndIsReported(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates two hours of a running process")
	}
	tests := []struct {
		name      string
		namespace string // in which ConfigMaps cannot be listed; "" for all
		want      []string
	}{
		{"in one namespace", "prod", []string{"other prod/web", "other test/web", "reader test/web"}},
		{"in all namespaces", "", []string{"other prod/web", "other test/web"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := testapi.NewServer()
				server.Put(t, "webapps", webApp("prod", "web"))
				server.Put(t, "webapps", webApp("test", "web"))
				release := testapi.HoldLease(t, server)
				r, reconciled := newReplica(t, server, "--namespaces=prod,test"), new(reconcileLog)
				setUp := func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
					primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
					primary.AddEventHandler(queue.EnqueueSelf())
					shared.Namespaced[*corev1.ConfigMap](scope, configMaps, shared.Options{})
					return Controller{Primary: primary, Reconcile: reconciled.recordAs("reader")}, nil
				}
				r.mustAdd("reader", controller.Options{}, setUp)
				r.addController("other", controller.Options{}, reconciled.recordAs("other"))
				logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
				r.startWithContext(klog.NewContext(t.Context(), logger))

				// The watches stay healthy, so only Informer.Confirm can detect that the cache is
				// stale.
				server.Reject(func(r testapi.Request) bool {
					return r.Resource == "configmaps" && !r.IsWatch && (test.namespace == "" || r.Namespace == test.namespace)
				})
				release()

				const stale = `steadwatch_informer_stale{resource="configmaps",watched_namespace="prod"}`
				for _, delay := range []time.Duration{maxAcquireInterval + time.Second, time.Hour} {
					testapi.Advance(delay)
					when := delay.String() + " later"
					reconciled.check(t, when, test.want...)
					r.CheckMetrics(when, map[string]string{stale: "1"})
					r.CheckProbe(when, "/healthz", "")
					if r.canary.LastObserved().IsZero() {
						t.Errorf("%s: the canary has observed no write, want it not to wait for the caches", when)
					}
					explanation := r.Get("/debug/explain?kind=reader&key=prod/web").Body.String()
					const want = "broken: the cache of configmaps is stale: not confirmed by a consistent read yet: "
					if !strings.Contains(explanation, want) {
						t.Errorf("%s: got the explanation %q, want it to contain %q", when, explanation, want)
					}
				}
				logged := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
				if want := "Reconciles must wait for a cache that is not ready"; !strings.Contains(logged, want) {
					t.Errorf("got the log %.2000q, want it to contain %q", logged, want)
				}

				server.Reject(nil)
				testapi.Advance(maxListBackoff + time.Second)
				reconciled.check(t, "after the confirmation", "other prod/web", "other test/web", "reader prod/web", "reader test/web")
				r.CheckMetrics("after the confirmation", map[string]string{stale: "0"})
			})
		})
	}
}

// The Runner does not wait for an informer that a reconcile requests itself. Its cache might have
// been filled long ago, while the process was a standby, so Get must fail until the cache is
// confirmed.
func TestGetFailsUntilTheCacheIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "configmaps", testapi.ConfigMap("prod", "old"))
		release := testapi.HoldLease(t, server)
		r := newReplica(t, server)
		cached := shared.Namespaced[*corev1.ConfigMap](r.factory.NewScope(t.Context()), configMaps, shared.Options{})
		r.addController("webapp", controller.Options{}, nil)
		r.start()
		server.Reject(func(r testapi.Request) bool { return r.Resource == "configmaps" })
		server.Delete("configmaps", "prod", "old")

		release()
		testapi.Advance(maxAcquireInterval + time.Second)

		_, err := cached.Get(cache.NewObjectName("prod", "old"))
		testapi.CheckError(t, "Get of an object that the previous leader has deleted", err, "not confirmed")
	})
}
