package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// Controllers that are added and stopped leak nothing, and do not disturb another controller that
// shares an informer with them.
//
// The test measures the whole process, so it does not run in parallel.
func TestControllersComeAndGo(t *testing.T) {
	const rounds, atOnce = 200, 5 // a round mostly waits
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	counter := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "counter"}, Data: map[string]string{"n": "0"}}
	_, err := f.ConfigMaps().Create(t.Context(), counter, metav1.CreateOptions{})
	f.Must(err)

	// Two timers of Go's HTTP/2 client keep a closed connection in the heap, for 30 and 90 seconds. Shorten one, and stop the other.
	t.Setenv("HTTP2_READ_IDLE_TIMEOUT_SECONDS", "1")
	config := f.ControlPlane.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		if transport, ok := next.(*http.Transport); ok {
			transport.IdleConnTimeout = 0 // also keeps a leaked connection visible
		}
		return next
	})

	var connections, lists, events atomic.Int64
	config.Wrap(e2e.Interceptor(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		query := r.URL.Query()
		isCheck := strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata") // probes and consistency checks
		if strings.HasSuffix(r.URL.Path, "/configmaps") && !isCheck && (!query.Has("watch") || query.Has("sendInitialEvents")) {
			lists.Add(1)
		}
		return next.RoundTrip(r)
	}).Wrap)
	config.Dial = countingDialer(&connections)
	m := newBareManager(f, config)
	permanent := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		cached := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
		cached.AddEventHandler(queue.EnqueueSelf())
		count := func(o any) {
			f.Check("the next event of the permanent controller", e2e.Equal(o.(*corev1.ConfigMap).Data["n"], fmt.Sprint(events.Add(1)-1)))
		}
		cached.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: count, UpdateFunc: func(_, o any) { count(o) }})
		succeed := func(context.Context, cache.ObjectName) (controller.Result, error) { return controller.Result{}, nil }
		return manager.Controller{Primary: cached, Reconcile: succeed}, nil
	}
	f.Must(m.Add(t.Context(), "permanent", controller.Options{}, permanent))
	f.RunManager(m)
	poll.Eventually(t, "the first event", func() error { return e2e.Equal(events.Load(), 1) })
	listsBefore, connectionsBefore := lists.Load(), connections.Load()
	if listsBefore == 0 || connectionsBefore == 0 {
		t.Fatalf("got %d lists and %d connections, want the test to see both", listsBefore, connectionsBefore)
	}

	var written int64
	play := func(from, to int) {
		for round := from; round < to; round += atOnce {
			var writer sync.WaitGroup
			writer.Go(func() { // while these controllers start and the previous ones stop
				for range atOnce {
					written++
					patch := fmt.Appendf(nil, `{"data": {"n": "%d"}}`, written)
					_, err := f.ConfigMaps().Patch(t.Context(), "counter", types.MergePatchType, patch, metav1.PatchOptions{})
					f.Check("write", err)
				}
			})
			results := make(chan error, atOnce)
			for n := range atOnce {
				f.Check("Add", addUntilReconciled(t.Context(), m, "round-"+strconv.Itoa(round+n), results))
			}
			writer.Wait()
			poll.Eventually(t, "a reconcile of each controller", func() error { return e2e.Equal(len(results), atOnce) })
			for range atOnce {
				f.Must(<-results)
			}
		}
		poll.Eventually(t, "the events of all writes", func() error { return e2e.Equal(events.Load(), written+1) })
		poll.Eventually(t, "the connections to close", func() error { return e2e.Equal(connections.Load(), connectionsBefore) })
		poll.Eventually(t, "the rounds to leave the metrics", func() error {
			return e2e.Equal(regexp.MustCompile(`.*("round-|"secrets").*`).FindString(serve(m.MetricsHandler(), "/").Body.String()), "")
		})
	}

	play(0, atOnce) // warm up: allocations on first use are not leaks
	series := metricSeries(m)
	goroutines := runtime.NumGoroutine()
	heap := liveHeap()
	play(atOnce, atOnce+rounds)
	poll.Eventually(t, "the process to return to where it was", func() error {
		if got := metricSeries(m); !got.Equal(series) {
			return fmt.Errorf("got a difference of the series %q, want none",
				sets.List(got.SymmetricDifference(series)))
		}
		if got := runtime.NumGoroutine(); got > goroutines { // fewer is fine
			return fmt.Errorf("got %d goroutines, want at most %d", got, goroutines)
		}
		if got := liveHeap(); got > heap+heap/10 {
			return fmt.Errorf("got a heap of %d bytes, want at most 10%% more than %d", got, heap)
		}
		return nil
	})
	t.Logf("goroutines: %d, then %d; heap: %d, then %d bytes", goroutines, runtime.NumGoroutine(), heap, liveHeap())
	f.Check("lists of the shared informer", e2e.Equal(lists.Load(), listsBefore))
}

// addUntilReconciled adds a controller that has handlers on the shared ConfigMap informer, and a
// Secret informer of its own. The first reconcile stops the controller, and sends nil to result if
// the lister works.
func addUntilReconciled(ctx context.Context, m *manager.Manager, name string, result chan<- error) error {
	ctx, stop := context.WithCancel(ctx)
	ballast := make([]byte, 256<<10) // makes a leaked handler visible in the heap
	var once sync.Once
	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		cached := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
		own := shared.Namespaced[*corev1.Secret](scope, e2e.SecretResource, shared.Options{LabelSelector: name})
		cached.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(any) { runtime.KeepAlive(ballast) }})
		cached.AddEventHandler(queue.EnqueueSelf())
		own.AddEventHandler(queue.EnqueueSelf())
		return manager.Controller{Primary: cached, Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
			once.Do(func() {
				found, err := cached.List(metav1.NamespaceAll, nil)
				stop()
				result <- errors.Join(err, e2e.Equal(len(found), 1))
			})
			return controller.Result{}, nil
		}}, nil
	}
	return m.Add(ctx, name, controller.Options{}, setUp)
}

const serviceReader = `
apiVersion: v1
kind: ServiceAccount
metadata: {name: reader, namespace: NAMESPACE}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: NAMESPACE}
rules: [{apiGroups: [""], resources: [configmaps, services], verbs: [list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader, namespace: NAMESPACE}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: ServiceAccount, name: reader, namespace: NAMESPACE}]
`

// A reconcile requests an informer for a kind that RBAC forbids. This must not block other objects
// or /readyz.
func TestForbiddenKindHoldsUpOnlyItsObject(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	rbac := strings.ReplaceAll(serviceReader, "NAMESPACE", f.Namespace)
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(rbac)))
	config, err := f.ControlPlane.ServiceAccountConfig(t.Context(), f.Namespace, "reader")
	f.Must(err)
	m := newBareManager(f, config)

	var outcomes sync.Map // of the latest reconcile, by name
	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		primary := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
		primary.AddEventHandler(queue.EnqueueSelf())
		return manager.Controller{Primary: primary, Reconcile: func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			resource := corev1.SchemeGroupVersion.WithResource(key.Name)
			_, err := shared.Namespaced[*metav1.PartialObjectMetadata](scope, resource, shared.Options{}).List(key.Namespace, nil)
			outcomes.Store(key.Name, fmt.Sprint("error: ", err))
			return controller.Result{}, err
		}}, nil
	}
	f.Must(m.Add(t.Context(), "x", controller.Options{Workers: 1}, setUp))
	f.RunManager(m)
	create := func(resource string) { // each ConfigMap is named after the resource that its reconcile lists
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: resource}}
		_, err := f.ConfigMaps().Create(t.Context(), object, metav1.CreateOptions{})
		f.Must(err)
	}
	waitForOutcome := func(name, want string) {
		poll.Eventually(t, "the reconcile of "+name, func() error {
			got, _ := outcomes.Load(name)
			return e2e.Contains(fmt.Sprint(got), want)
		})
	}

	create("secrets")
	waitForOutcome("secrets", "secrets is forbidden")
	create("services")
	waitForOutcome("services", "error: <nil>")
	f.Check("/readyz", e2e.Equal(serve(m.HealthHandler(), "/readyz").Code, http.StatusOK))
	f.Check("metrics", e2e.Contains(serve(m.MetricsHandler(), "/").Body.String(),
		`steadwatch_informer_stale{resource="secrets",watched_namespace="`+f.Namespace+`"} 1`))

	f.Must(f.ControlPlane.Apply(t.Context(), []byte(strings.Replace(rbac, "services", "services, secrets", 1))))
	waitForOutcome("secrets", "error: <nil>")
}

func serve(handler http.Handler, path string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
	return response
}

// metricSeries returns the names and labels of all series.
func metricSeries(m *manager.Manager) sets.Set[string] {
	series := sets.New[string]()
	for line := range strings.Lines(serve(m.MetricsHandler(), "/").Body.String()) {
		if !strings.HasPrefix(line, "#") {
			series.Insert(line[:strings.LastIndex(line, " ")])
		}
	}
	return series
}

func liveHeap() uint64 {
	runtime.GC()
	runtime.GC() // a sync.Pool survives the first collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

// countingDialer returns a function for rest.Config.Dial that keeps count of the open connections.
func countingDialer(open *atomic.Int64) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		open.Add(1)
		return &countedConn{Conn: conn, onClose: sync.OnceFunc(func() { open.Add(-1) })}, nil
	}
}

type countedConn struct {
	net.Conn
	onClose func()
}

func (c *countedConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}
