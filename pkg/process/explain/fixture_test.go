package explain

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The tests of this package use a real informer and a real queue, a fake API server and a fake clock. Those with a real
// API server are in test/e2e/explain.

func TestMain(m *testing.M) {
	// Keep only the error handler that logs. The second handler sleeps until 1 ms after the
	// previous error. On a fake clock, that time can be years in the future.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]
	os.Exit(m.Run())
}

const generation = 2 // the generation of every WebApp

var (
	ready = metav1.Condition{
		Type:               "Ready",
		Status:             "True",
		Message:            "all pods are ready",
		ObservedGeneration: generation,
	}
	notReady = metav1.Condition{
		Type:               "Ready",
		Status:             "False",
		Message:            "no pod is ready",
		ObservedGeneration: generation,
	}
	readyUnknown = metav1.Condition{
		Type:               "Ready",
		Status:             "Unknown",
		Message:            "not checked yet",
		ObservedGeneration: generation,
	}
)

func isTrue(conditionType string) metav1.Condition {
	return metav1.Condition{Type: conditionType, Status: "True", ObservedGeneration: generation}
}

// webApp returns a WebApp in the namespace prod, at resourceVersion 5.
func webApp(name string, conditions ...metav1.Condition) *v1alpha1.WebApp {
	return &v1alpha1.WebApp{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: "WebApp"},
		ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: name, Generation: generation, ResourceVersion: "5"},
		Status:     v1alpha1.WebAppStatus{Conditions: conditions, Selector: "app=" + name},
	}
}

// The paths that the fake API server is asked for.
const (
	listPath  = "/apis/platform.tejo.dev/v1alpha1/webapps"
	webPath   = "/apis/platform.tejo.dev/v1alpha1/namespaces/prod/webapps/web"
	podsPath  = "/api/v1/namespaces/prod/pods"
	leasePath = "/apis/coordination.k8s.io/v1/namespaces/system/leases/shard-blue"
)

var (
	webAppResource = v1alpha1.SchemeGroupVersion.WithResource("webapps")
	errForbidden   = &apierrors.StatusError{ErrStatus: metav1.Status{Status: "Failure", Code: 403, Message: "access denied"}}
)

// apiServer is an http.RoundTripper with fixed responses. Its watches deliver only what a test writes to watch.
type apiServer struct {
	list      []any          // the response to a list of WebApps
	responses map[string]any // by path: an object, a function, a *StatusError or noResponse; the default is NotFound, or no pods
	lists     atomic.Int32   // how many lists of WebApps it has served

	watch atomic.Pointer[io.PipeWriter] // the latest watch
}

// noResponse lets a request time out.
type noResponse struct{}

func (s *apiServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("watch") {
		events, writer := io.Pipe()
		s.watch.Store(writer)
		context.AfterFunc(r.Context(), func() { writer.Close() })
		return &http.Response{StatusCode: http.StatusOK, Body: events}, nil
	}

	body := s.responses[r.URL.Path]
	if respond, ok := body.(func() any); ok {
		body = respond()
	}
	if respond, ok := body.(func(*http.Request) any); ok {
		body = respond(r)
	}
	if r.URL.Path == listPath {
		s.lists.Add(1)
		body = map[string]any{"metadata": metav1.ListMeta{ResourceVersion: "5"}, "items": s.list}
	} else if body == nil && r.URL.Path == podsPath {
		body = podList()
	} else if body == nil {
		body = apierrors.NewNotFound(schema.GroupResource{}, r.URL.Path)
	}
	if _, ok := body.(noResponse); ok {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	response := httptest.NewRecorder()
	response.Header().Set("Content-Type", "application/json")
	if err, ok := body.(*apierrors.StatusError); ok {
		status := err.Status()
		status.APIVersion, status.Kind = "v1", "Status"
		response.WriteHeader(int(status.Code))
		body = status
	}
	if err := json.NewEncoder(response).Encode(body); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

// setup describes a controller of WebApps and its API server.
type setup struct {
	cached  []any          // what the informer lists
	live    map[string]any // what the API server responds, by path
	options informer.Options
	leader  *leaderelection.LeaderElector
	order   workqueue.Queue[cache.ObjectName]
}

// fixture is a Handler for one controller. Its informer has synced, and its queue has no workers.
type fixture struct {
	handler  http.Handler
	server   *apiServer
	informer *informer.Informer
	queue    *controller.Queue
}

// start must be called in a synctest bubble.
func start(t *testing.T, s setup) *fixture {
	t.Helper()
	server := &apiServer{list: append([]any{}, s.cached...), responses: s.live}
	config := &rest.Config{Host: "http://apiserver", Transport: server}
	webApps, err := informer.New[*v1alpha1.WebApp](config, webAppResource, s.options)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { webApps.RunWithContext(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	if err := informer.SyncError(metav1.NamespaceAll, webApps); err != nil {
		t.Fatalf("the informer has not synced: %v", err)
	}

	queue := newQueueWithOrder(t, "webapp", s.order)
	handler := newHandler(t, config, s.leader, Target{
		Resource:   webAppResource,
		Queue:      queue,
		Informers:  []*informer.Informer{webApps},
		ShardLease: func(shard string) cache.ObjectName { return cache.NewObjectName("system", "shard-"+shard) },
	})
	return &fixture{handler: handler, server: server, informer: webApps, queue: queue}
}

func newHandler(t testing.TB, config *rest.Config, leader *leaderelection.LeaderElector, controllers ...Target) *Handler {
	t.Helper()
	handler, err := NewHandler(config, leader, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range controllers {
		if _, err := handler.Add(c); err != nil {
			t.Fatal(err)
		}
	}
	return handler
}

// newQueue returns a queue that is shut down when the test ends.
func newQueue(t testing.TB, name string) *controller.Queue { return newQueueWithOrder(t, name, nil) }

func newQueueWithOrder(t testing.TB, name string, order workqueue.Queue[cache.ObjectName]) *controller.Queue {
	queue := controller.NewQueue(name, controller.Options{
		Order:       order,
		RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[cache.ObjectName](time.Minute, time.Minute), // no jitter
	})
	t.Cleanup(queue.ShutDown)
	return queue
}

// reconcile runs one reconcile of a key that returns err. No other key may be queued.
func (f *fixture) reconcile(t *testing.T, namespace, name string, err error) {
	f.queue.Add(cache.NewObjectName(namespace, name))
	f.queue.ProcessNextItem(t.Context(), func(context.Context, cache.ObjectName) (controller.Result, error) {
		return controller.Result{}, err
	})
}

// serve sends a request to localhost.
func serve(handler http.Handler, method, path string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(method, "http://localhost"+path, nil))
	return response
}

// getJSON decodes the response to a GET, which must succeed.
func getJSON[T any](t *testing.T, handler http.Handler, path string) (body T) {
	t.Helper()
	response := serve(handler, http.MethodGet, path)
	if response.Code != http.StatusOK {
		t.Fatalf("GET %s: got status %d and %q, want 200", path, response.Code, response.Body)
	}
	if err := json.Unmarshal(response.Body.Bytes(), &body); err != nil {
		t.Fatalf("GET %s: got %q, want JSON: %v", path, response.Body, err)
	}
	return body
}

// explainWeb returns the diagnosis of prod/web.
func (f *fixture) explainWeb(t *testing.T) diagnosis {
	t.Helper()
	return getJSON[diagnosis](t, f.handler, "/debug/explain?key=prod/web&format=json")
}
