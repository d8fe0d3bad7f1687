package manager

import (
	"context"
	"flag"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestMain(m *testing.M) {
	// Run handles signals. The first use of os/signal starts goroutines that never exit, so it must
	// happen outside a synctest bubble.
	_, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	stop()
	testapi.DisableErrorBackoff()
	os.Exit(m.Run())
}

// maxAcquireInterval is the longest time between two attempts of a standby. It is the retry period plus 120% of jitter.
const maxAcquireInterval = 4400 * time.Millisecond

// maxListBackoff is the longest time for which an informer waits after a failed list.
const maxListBackoff = 30 * time.Second

var (
	webApps    = v1alpha1.SchemeGroupVersion.WithResource("webapps")
	configMaps = corev1.SchemeGroupVersion.WithResource("configmaps")
	secrets    = corev1.SchemeGroupVersion.WithResource("secrets")
)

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

// replica is a Manager that opens no socket, and so can run in a synctest bubble.
type replica struct {
	*Manager
	*testapi.Process // nil until start is called
	testapi.Endpoints
}

// newReplica returns a replica without controllers. Its Leases are in the namespace system.
func newReplica(t *testing.T, server http.RoundTripper, args ...string) *replica {
	t.Helper()
	o := parseOptions(t, args...)
	o.Config = testapi.Config(server)
	o.LeaderElectionNamespace = "system"
	o.HealthAddress = ""
	o.MetricsAddress = ""
	o.DebugAddress = ""
	return newReplicaWithOptions(t, o)
}

func newReplicaWithOptions(t *testing.T, o *Options) *replica {
	t.Helper()
	m, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", m.HealthHandler())
	mux.Handle("/metrics", m.MetricsHandler())
	mux.Handle("/debug/", m.DebugHandler())
	return &replica{Manager: m, Endpoints: testapi.Endpoints{T: t, Handler: mux}}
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
	r.T.Helper()
	if err := r.Add(r.T.Context(), name, o, setup); err != nil {
		r.T.Fatal(err)
	}
}

// reconcileWebApps returns the SetupFunc for a controller of WebApps.
func reconcileWebApps(reconcile controller.ReconcileFunc) SetupFunc {
	return func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
		primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Sharded: true})
		primary.AddEventHandler(queue.EnqueueSelf())
		return Controller{Primary: primary, Reconcile: reconcile}, nil
	}
}

func succeed(context.Context, cache.ObjectName) (controller.Result, error) {
	return controller.Result{}, nil
}

// counting returns a reconcile function that counts its calls.
func counting(calls *atomic.Int32) controller.ReconcileFunc {
	return func(context.Context, cache.ObjectName) (controller.Result, error) {
		calls.Add(1)
		return controller.Result{}, nil
	}
}

// start calls Run in the background, and gives it a second to sync and to reconcile.
func (r *replica) start() { r.startWithContext(r.T.Context()) }

func (r *replica) startWithContext(ctx context.Context) { r.Process = testapi.Start(ctx, r.T, r.Run) }

// startReplica starts a replica with one controller, whose reconciles succeed.
func startReplica(t *testing.T, server *testapi.Server, args ...string) *replica {
	t.Helper()
	r := newReplica(t, server, args...)
	r.addController("webapp", controller.Options{}, nil)
	r.start()
	return r
}

// checkReconciled checks which keys the first controller has reconciled successfully. It ignores
// duplicates, because a relist enqueues the keys again. want must be sorted.
func (r *replica) checkReconciled(when string, want ...string) {
	r.T.Helper()
	var got []string
	for _, outcome := range r.controllers.registry.list()[0].queue.Recent() {
		if outcome.Type == controller.OutcomeSuccess {
			got = append(got, outcome.Key.String())
		}
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, slices.Compact(got)); diff != "" {
		r.T.Errorf("%s: reconciled keys (-want +got):\n%s", when, diff)
	}
}

// write creates a ConfigMap with a client of the controllers.
func (r *replica) write(name string) error { return testapi.Write(r.T.Context(), r.Config, name) }
