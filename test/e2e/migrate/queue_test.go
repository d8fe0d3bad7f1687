package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/config"
	ctrlcontroller "sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	api "example.com/platform/apis/example/v1"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// docs/guides/migrate.md quotes from here to the end of newFairQueue.

type fairQueue struct{ *controller.Queue }

func keyOf(r ctrl.Request) cache.ObjectName { return cache.ObjectName(r.NamespacedName) }

func (q fairQueue) Add(r ctrl.Request)                       { q.Queue.Add(keyOf(r)) }
func (q fairQueue) AddAfter(r ctrl.Request, d time.Duration) { q.Queue.AddAfter(keyOf(r), d) }
func (q fairQueue) AddRateLimited(r ctrl.Request)            { q.Queue.AddRateLimited(keyOf(r)) }
func (q fairQueue) Done(r ctrl.Request)                      { q.Queue.Done(keyOf(r)) }
func (q fairQueue) Forget(r ctrl.Request)                    { q.Queue.Forget(keyOf(r)) }
func (q fairQueue) NumRequeues(r ctrl.Request) int           { return q.Queue.NumRequeues(keyOf(r)) }
func (q fairQueue) Get() (ctrl.Request, bool) {
	key, shutdown := q.Queue.Get()
	return ctrl.Request{NamespacedName: key.AsNamespacedName()}, shutdown
}

func newFairQueue(name string, _ workqueue.TypedRateLimiter[ctrl.Request]) workqueue.TypedRateLimitingInterface[ctrl.Request] {
	return fairQueue{controller.NewQueue(name, controller.Options{})}
}

// The only worker is blocked while ten keys of one namespace arrive, followed by one key of another
// namespace. All keys belong to new objects, so controller-runtime's own queue would serve the
// other namespace last.
func TestFairQueueServesAnotherNamespaceNext(t *testing.T) {
	t.Parallel()
	busy, quiet := newFixture(t), newFixture(t)
	r := &recordingReconciler{release: make(chan struct{})}
	busy.startWithFairQueue(r, busy.namespace, quiet.namespace)

	busy.storeFoo("first", "1")
	r.waitFor(t, "first", 1)
	for i := range 10 {
		busy.storeFoo(fmt.Sprint("backlog-", i), "1")
	}
	waitForDepth(t, 10)
	quiet.storeFoo("other", "1")
	waitForDepth(t, 11)
	close(r.release)

	if got := r.waitFor(t, "backlog-9", 1); got[1] != "other" {
		t.Errorf("got the order %q, want other to be second", got)
	}
	r.waitFor(t, "other", 3) // after an error and after RequeueAfter
}

func (f *fixture) startWithFairQueue(reconciler reconcile.Reconciler, namespaces ...string) {
	f.Helper()
	options := ctrl.Options{
		Scheme:     runtime.NewScheme(),
		Cache:      ctrlcache.Options{DefaultNamespaces: map[string]ctrlcache.Config{}},
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)}, // for -count
	}
	f.must(api.AddToScheme(options.Scheme))
	for _, namespace := range namespaces {
		options.Cache.DefaultNamespaces[namespace] = ctrlcache.Config{}
	}
	manager, err := ctrl.NewManager(f.control.Config(), options)
	f.must(err)

	err = ctrl.NewControllerManagedBy(manager).For(&api.Foo{}).
		WithOptions(ctrlcontroller.Options{NewQueue: newFairQueue}).
		Complete(reconciler)
	f.must(err)

	result := make(chan error)
	go func() { result <- manager.Start(f.Context()) }()
	f.Cleanup(func() { f.must(<-result) })
}

// recordingReconciler blocks until release is closed. The Foo "other" first fails, then asks to be requeued, and then succeeds.
type recordingReconciler struct {
	release chan struct{}

	mu    sync.Mutex
	names []string
}

func (r *recordingReconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	r.mu.Lock()
	r.names = append(r.names, request.Name)
	attempt := count(r.names, request.Name)
	r.mu.Unlock()

	select {
	case <-r.release:
	case <-ctx.Done():
	}
	switch {
	case request.Name == "other" && attempt == 1:
		return ctrl.Result{}, errors.New("the first attempt fails")
	case request.Name == "other" && attempt == 2:
		return ctrl.Result{RequeueAfter: time.Millisecond}, nil
	}
	return ctrl.Result{}, nil
}

// waitFor waits until want reconciles of the named Foo have started. It returns the names from all
// reconciles so far.
func (r *recordingReconciler) waitFor(t *testing.T, name string, want int) (names []string) {
	t.Helper()
	poll.Eventually(t, "the reconciles of "+name, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		names = slices.Clone(r.names)
		if count(names, name) != want {
			return fmt.Errorf("got %q, want it %d times", names, want)
		}
		return nil
	})
	return names
}

func count(names []string, name string) int {
	return len(slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other != name }))
}

// waitForDepth waits until the queue's depth metric equals want. It reads controller-runtime's own
// registry, because the guide says that the queue's metrics stay there.
func waitForDepth(t *testing.T, want float64) {
	t.Helper()
	poll.Eventually(t, "workqueue_depth", func() error {
		families, err := metrics.Registry.Gather()
		var got float64
		for _, family := range families {
			if family.GetName() == "workqueue_depth" {
				for _, series := range family.GetMetric() {
					got += series.GetGauge().GetValue()
				}
			}
		}
		if err == nil && got != want {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
}
