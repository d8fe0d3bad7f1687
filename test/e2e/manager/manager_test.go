package manager

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// newBareManager returns a Manager for the fixture's namespace, without Leases and servers.
func newBareManager(f *e2e.Fixture, config *rest.Config) *manager.Manager {
	f.Helper()
	m, err := manager.New(&manager.Options{
		Name:                  "platform",
		Config:                config,
		Namespaces:            []string{f.Namespace},
		DisableLeaderElection: true,
		DisableCanary:         true,
	})
	f.Must(err)
	return m
}

// The manager waits for an informer to sync even if it has no handler, but delays only the
// reconciles in that informer's namespace. A reconcile that hangs does not block the shutdown, and
// cannot write afterwards.
func TestManagerWaitsForEachNamespace(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	other, o := e2e.NewFixture(t, f.ControlPlane), f.ManagerOptions()
	var allowed atomic.Bool
	o.Namespaces, o.ShutdownTimeout = []string{f.Namespace, other.Namespace}, time.Second
	o.Config = f.Intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, other.Namespace+"/secrets") && !allowed.Load() {
			return nil, errors.New("forbidden")
		}
		return next.RoundTrip(r)
	})
	m, err := manager.New(o)
	f.Must(err)
	reconciled := make(chan string, 10)
	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		shared.Namespaced[*corev1.Secret](scope, e2e.SecretResource, shared.Options{})
		primary := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
		primary.AddEventHandler(queue.EnqueueSelf())
		return manager.Controller{Primary: primary, Reconcile: func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			reconciled <- key.Namespace
			<-t.Context().Done()
			return controller.Result{}, nil
		}}, nil
	}
	f.Must(m.Add(f.Context(), "x", controller.Options{}, setUp))
	var taskHasRun atomic.Bool
	m.AddTask(func(context.Context) error { taskHasRun.Store(true); return nil })
	f.CreateConfigMaps(1, "")
	other.CreateConfigMaps(1, "")
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- m.Run(ctx) }()

	f.WaitForResponse("http://"+o.HealthAddress+"/readyz?verbose", "check passed")
	f.WaitForResponse("http://"+o.MetricsAddress+"/metrics", `result="requeue_after"`,
		`steadwatch_informer_stale{resource="secrets",watched_namespace="`+other.Namespace+`"} 1`)
	f.Check("the namespace of the first reconcile", e2e.Equal(<-reconciled, f.Namespace))
	poll.Eventually(t, "the task, which starts with the controller", func() error { return e2e.Equal(taskHasRun.Load(), true) })
	f.Check("other reconciles before all caches have synced", e2e.Equal(len(reconciled), 0))
	allowed.Store(true)
	poll.Eventually(t, "the other namespace", func() error { return e2e.Equal(len(reconciled), 1) })
	cancel()
	if err := <-result; err == nil || f.Leader() == "" {
		t.Errorf("Run returns %v and the leader is %q, want an error and the Lease still held", err, f.Leader())
	}
	late := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "late"}}
	client := kubernetes.NewForConfigOrDie(m.Config).CoreV1().ConfigMaps(f.Namespace)
	if _, err := client.Create(t.Context(), late, metav1.CreateOptions{}); err == nil {
		t.Error("a write succeeds after Run has returned, want an error")
	}
}

// A manager without leader election and without a canary creates no Lease. The checks, metrics and
// tasks that the caller adds still work.
func TestManagerExtensions(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	o := f.ManagerOptions()
	o.DisableLeaderElection, o.DisableCanary = true, true
	m, err := manager.New(o)
	f.Must(err)
	down, fail := errors.New("down"), make(chan error, 1)
	m.AddHealthzCheck("deadlock", func() error { return nil })
	m.AddReadyzCheck("database", func() error { return down })
	m.Metrics.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "own_metric"}))
	m.AddTask(func(context.Context) error { return <-fail })
	m.AddTask(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	result := make(chan error, 1)
	go func() { result <- m.Run(t.Context()) }()

	f.WaitForResponse("http://"+o.HealthAddress+"/healthz?verbose", "[+]deadlock ok\nhealthz check passed")
	f.WaitForResponse("http://"+o.HealthAddress+"/readyz", "[-]database failed: down")
	f.WaitForResponse("http://"+o.MetricsAddress+"/metrics", "own_metric 0", `leader_election_master_status{name="steadwatch"} 1`)
	fail <- down
	if err := <-result; !errors.Is(err, down) {
		t.Errorf("Run returns %v, want the task's error %v", err, down)
	}
	leases, err := f.Kube.CoordinationV1().Leases(f.Namespace).List(t.Context(), metav1.ListOptions{})
	f.Must(err)
	f.Check("Leases", e2e.Equal(len(leases.Items), 0))
}

func TestResponsesAreLimitedButWatchesAreNot(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	const count = 10
	f.CreateConfigMaps(count, strings.Repeat("x", 1_000_000))
	m, err := manager.New(f.ManagerOptions())
	f.Must(err)
	client := kubernetes.NewForConfigOrDie(m.Config).CoreV1().ConfigMaps(f.Namespace)

	_, err = client.List(t.Context(), metav1.ListOptions{})
	f.Check("the whole list", e2e.Contains(fmt.Sprint(err), "the response exceeds 8388608 bytes: set a lower ListOptions.Limit"))
	_, err = client.List(t.Context(), metav1.ListOptions{Limit: count / 2})
	f.Check("a page", err)

	w, err := client.Watch(t.Context(), metav1.ListOptions{})
	f.Must(err)
	defer w.Stop()
	for range count {
		f.Check("the type of a watch event", e2e.Equal((<-w.ResultChan()).Type, watch.Added))
	}
}
