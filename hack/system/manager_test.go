package system

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func (w *world) managerOptions() *manager.Options {
	o := manager.NewOptions("steadwatch", new(flag.FlagSet))
	o.Config, o.Namespaces, o.LeaderElectionNamespace = w.control.Config(), []string{w.ns}, w.ns
	o.HealthAddress, o.MetricsAddress, o.DebugAddress = freeAddress(w), freeAddress(w), ""
	return o
}

// serves waits until a URL's response contains all texts.
func (w *world) serves(url string, texts ...string) {
	w.Helper()
	for _, text := range texts {
		controlplane.Eventually(w, 2*time.Minute, url+" has "+text, func() (bool, string) {
			got := get("http://" + url)
			return strings.Contains(got, text), got
		})
	}
}

// The manager waits for an informer that has no handler, but only in its namespace. A reconcile that hangs does not
// block the shutdown, and cannot write afterwards.
func TestManagerWaitsForEachNamespace(t *testing.T) {
	w := newBareWorld(t)
	other, o := bareWorldOn(t, w.control), w.managerOptions()
	var allowed atomic.Bool
	o.Namespaces, o.ShutdownTimeout = []string{w.ns, other.ns}, time.Second
	o.Config = w.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, other.ns+"/secrets") && !allowed.Load() {
			return nil, errors.New("forbidden")
		}
		return next.RoundTrip(r)
	})
	m, err := manager.New(o)
	w.must(err)
	reconciled := make(chan string, 10)
	m.Add("x", configMaps, controller.Options{}, func(f *informer.Factory, queue *controller.Queue) controller.ReconcileFunc {
		informer.Namespaced[*corev1.Secret](f, corev1.SchemeGroupVersion.WithResource("secrets"), informer.Options{})
		informer.Namespaced[*corev1.ConfigMap](f, configMaps, informer.Options{}).AddEventHandler(queue.EnqueueSelf())
		return func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			reconciled <- key.Namespace
			<-t.Context().Done()
			return controller.Result{}, nil
		}
	})
	m.AddTask(func(context.Context) error { reconciled <- "task"; return nil })
	w.createConfigMaps(1, "")
	other.createConfigMaps(1, "")
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- m.Run(ctx) }()

	w.serves(o.HealthAddress+"/readyz?verbose", "check passed")
	w.serves(o.MetricsAddress+"/metrics", `result="requeue_after"`, `steadwatch_informer_stale{resource="secrets",watched_namespace="`+other.ns+`"} 1`)
	if <-reconciled != w.ns || len(reconciled) > 0 {
		t.Error("reconciled before the caches have synced")
	}
	allowed.Store(true)
	eventually(t, "the other namespace and the task", func() bool { return len(reconciled) == 2 })
	cancel()
	if err := <-result; err == nil || w.leader() == "" {
		t.Error(err, w.leader())
	}
	late := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "late"}}
	if _, err := kubernetes.NewForConfigOrDie(m.Config).CoreV1().ConfigMaps(w.ns).Create(t.Context(), late, metav1.CreateOptions{}); err == nil {
		t.Error("written after Run has returned")
	}
}

// Without election and canary there is no Lease. The embedder's checks, metrics and tasks work.
func TestManagerExtensions(t *testing.T) {
	w := newBareWorld(t)
	o := w.managerOptions()
	o.LeaderElection, o.CanaryInterval = false, 0
	m, err := manager.New(o)
	w.must(err)
	down, fail := errors.New("down"), make(chan error, 1)
	m.AddHealthzCheck("deadlock", func() error { return nil })
	m.AddReadyzCheck("database", func() error { return down })
	m.Metrics.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "own_metric"}))
	m.AddTask(func(context.Context) error { return <-fail })
	m.AddTask(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	result := make(chan error, 1)
	go func() { result <- m.Run(t.Context()) }()

	w.serves(o.HealthAddress+"/healthz?verbose", "[+]deadlock ok\nhealthz check passed")
	w.serves(o.HealthAddress+"/readyz", "[-]database failed: down")
	w.serves(o.MetricsAddress+"/metrics", "own_metric 0", `leader_election_master_status{name="steadwatch"} 1`)
	fail <- down
	if err := <-result; !errors.Is(err, down) {
		t.Error(err)
	}
	if leases, err := w.kube.CoordinationV1().Leases(w.ns).List(t.Context(), metav1.ListOptions{}); err != nil || len(leases.Items) > 0 {
		t.Error(leases, err)
	}
}

func TestManagerReportsSetupErrors(t *testing.T) {
	w := newBareWorld(t)
	for want, setup := range map[string]func(*informer.Factory, *controller.Queue){
		"must request an informer for configmaps": func(*informer.Factory, *controller.Queue) {},
		`index "typo" does not exist`: func(f *informer.Factory, queue *controller.Queue) {
			queue.EnqueueByIndex(informer.Namespaced[*corev1.ConfigMap](f, configMaps, informer.Options{}).GetIndexer(), "typo")
		},
		"informer for configmaps: unable to parse": func(f *informer.Factory, _ *controller.Queue) {
			informer.Namespaced[*corev1.ConfigMap](f, configMaps, informer.Options{LabelSelector: "a b"})
		},
	} {
		m, err := manager.New(w.managerOptions())
		w.must(err)
		m.Add("x", configMaps, controller.Options{}, func(f *informer.Factory, queue *controller.Queue) controller.ReconcileFunc {
			setup(f, queue)
			return nil
		})
		if err := m.Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
