package manager

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
)

func TestMain(m *testing.M) {
	// Run handles signals. The first use of os/signal starts goroutines that never exit, so it must
	// happen outside a synctest bubble.
	_, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	stop()
	// Keep only the error handler that logs. The other handler sleeps until 1 ms after the previous
	// error, and with a fake clock that time can be years away.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]
	os.Exit(m.Run())
}

var webApps = v1alpha1.SchemeGroupVersion.WithResource("webapps")

func webApp(namespace, name string) *v1alpha1.WebApp {
	return &v1alpha1.WebApp{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: "WebApp"},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Generation: 1},
	}
}

// parseOptions returns the options of a manager named test.
func parseOptions(t *testing.T, args ...string) *Options {
	t.Helper()
	flags := flag.NewFlagSet("test", flag.ContinueOnError)
	o := NewOptions("test", flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return o
}

// advance advances the fake clock, and then waits until all other goroutines are blocked.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// checkError checks that err contains want, or is nil if want is empty.
func checkError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if want == "" && err != nil {
		t.Errorf("%s: got the error %q, want none", what, err)
	}
	if want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got the error %v, want one with %q", what, err, want)
	}
}

// replica is a Manager that opens no socket, and so can run in a synctest bubble.
type replica struct {
	*Manager
	t *testing.T

	cancel context.CancelFunc // cancels the context of Run
	done   chan struct{}      // closed when Run has returned
	err    error              // the result of Run
}

// newReplica returns a replica without controllers. Its Leases are in the namespace system.
func newReplica(t *testing.T, server http.RoundTripper, args ...string) *replica {
	t.Helper()
	o := parseOptions(t, args...)
	o.Config = &rest.Config{Host: "http://apiserver", Transport: server}
	o.Config.ContentType = runtime.ContentTypeJSON
	o.LeaderElectionNamespace = "system"
	o.HealthAddress, o.MetricsAddress, o.DebugAddress = "", "", ""
	m, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return &replica{Manager: m, t: t, done: make(chan struct{})}
}

// addController adds a controller of WebApps. If reconcile is nil, every reconcile succeeds.
func (r *replica) addController(name string, o controller.Options, reconcile controller.ReconcileFunc) {
	if reconcile == nil {
		reconcile = succeed
	}
	r.mustAdd(name, o, reconcileWebApps(reconcile))
}

// mustAdd adds a controller that stops with the test.
func (r *replica) mustAdd(name string, o controller.Options, setup SetupFunc) {
	r.t.Helper()
	if err := r.Add(r.t.Context(), name, o, setup); err != nil {
		r.t.Fatal(err)
	}
}

func succeed(context.Context, cache.ObjectName) (controller.Result, error) {
	return controller.Result{}, nil
}

// start calls Run in the background, and gives it a second to sync and to reconcile.
func (r *replica) start() { r.startWithContext(r.t.Context()) }

func (r *replica) startWithContext(ctx context.Context) {
	ctx, r.cancel = context.WithCancel(ctx)
	go func() {
		defer close(r.done)
		r.err = r.Run(ctx)
	}()
	r.t.Cleanup(func() { <-r.done })
	advance(time.Second)
}

// startReplica starts a replica with one controller, whose reconciles succeed.
func startReplica(t *testing.T, server *apiServer, args ...string) *replica {
	t.Helper()
	r := newReplica(t, server, args...)
	r.addController("webapp", controller.Options{}, nil)
	r.start()
	return r
}

var errRunning = errors.New("has not returned")

// result returns what Run has returned, or errRunning.
func (r *replica) result() error {
	synctest.Wait()
	select {
	case <-r.done:
		return r.err
	default:
		return errRunning
	}
}

// checkReconciled checks which keys the first controller has reconciled successfully. It ignores
// duplicates, because a relist enqueues the keys again. want must be sorted.
func (r *replica) checkReconciled(when string, want ...string) {
	r.t.Helper()
	var got []string
	for _, outcome := range r.controllers.registry.list()[0].queue.Recent() {
		if outcome.Type == controller.OutcomeSuccess {
			got = append(got, outcome.Key.String())
		}
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, slices.Compact(got)); diff != "" {
		r.t.Errorf("%s: reconciled keys (-want +got):\n%s", when, diff)
	}
}

// write creates a ConfigMap with a client of the controllers.
func (r *replica) write(name string) error { return r.writeWithContext(r.t.Context(), name) }

func (r *replica) writeWithContext(ctx context.Context, name string) error {
	configMap := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
	_, err := coreclient.NewForConfigOrDie(r.Config).ConfigMaps("prod").Create(ctx, configMap, metav1.CreateOptions{})
	return err
}

// These addresses select an endpoint of the Manager in calls to replica.get.
const (
	healthAddress  = "localhost:8081"
	metricsAddress = "localhost:8080"
	debugAddress   = "localhost:8082"
)

// get calls the handler that Run would serve at an address.
func (r *replica) get(address, path string) *httptest.ResponseRecorder {
	handlers := map[string]http.Handler{
		healthAddress:  r.HealthHandler(),
		metricsAddress: r.MetricsHandler(),
		debugAddress:   r.DebugHandler(),
	}
	response := httptest.NewRecorder()
	handlers[address].ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://"+address+path, nil))
	return response
}

// checkProbe checks that a probe fails because of the named check. If the name is empty, the probe
// must pass.
func (r *replica) checkProbe(when, path, wantFailing string) {
	r.t.Helper()
	response := r.get(healthAddress, path)
	wantCode, wantText := http.StatusOK, "ok"
	if wantFailing != "" {
		wantCode, wantText = http.StatusServiceUnavailable, "[-]"+wantFailing+" failed"
	}
	if response.Code != wantCode || !strings.Contains(response.Body.String(), wantText) {
		r.t.Errorf("%s: %s responds with %d and %q, want %d and %q", when, path, response.Code, response.Body, wantCode, wantText)
	}
}

// checkMetrics compares some series of /metrics. A value of "" means that the series is absent.
func (r *replica) checkMetrics(when string, want map[string]string) {
	r.t.Helper()
	response := r.get(metricsAddress, "/metrics")
	if response.Code != http.StatusOK {
		r.t.Fatalf("%s: /metrics responds with %d and %q, want 200", when, response.Code, response.Body)
	}
	got := map[string]string{}
	for series := range want {
		_, after, _ := strings.Cut(response.Body.String(), "\n"+series+" ")
		got[series], _, _ = strings.Cut(after, "\n")
	}
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Errorf("%s: metrics (-want +got):\n%s", when, diff)
	}
}
