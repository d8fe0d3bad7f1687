package runner

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/scheme"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/informermetrics"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process"
	"github.com/steadwatch/steadwatch/pkg/process/election"
	"github.com/steadwatch/steadwatch/pkg/process/explain"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

func TestMain(m *testing.M) {
	testapi.DisableErrorBackoff()
	os.Exit(m.Run())
}

// These are the default timings of the leader election.
const (
	leaseDuration = 30 * time.Second
	renewDeadline = 25 * time.Second
	retryPeriod   = 2 * time.Second
)

// maxAcquireInterval is the longest time between two attempts of a standby. client-go adds up to 120% of jitter.
const maxAcquireInterval = retryPeriod * 22 / 10

// maxListBackoff is the longest time for which an informer waits after a failed list.
const maxListBackoff = 30 * time.Second

const (
	notLeader    = "this process is not the leader"
	leaderSeries = `leader_election_master_status{name="test"}`
)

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

func setReady(app *v1alpha1.WebApp, status metav1.ConditionStatus, observedGeneration int64) {
	app.Status.Conditions = []metav1.Condition{{Type: "Ready", Status: status, Reason: "Rollout", ObservedGeneration: observedGeneration}}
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

// A setupFunc requests the informers of a controller, and adds its event handlers.
type setupFunc func(*shared.Scope, *controller.Queue) (Controller, error)

// reconcileWebApps returns the setupFunc for a controller of WebApps.
func reconcileWebApps(reconcile controller.ReconcileFunc) setupFunc {
	return func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
		primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Sharded: true})
		primary.AddEventHandler(queue.EnqueueSelf())
		return Controller{Primary: primary, Reconcile: reconcile}, nil
	}
}

// replica is a process that is assembled like cmd/controller. It opens no socket, and so can run in a synctest bubble.
type replica struct {
	*testapi.Process // nil until start is called
	testapi.Endpoints

	// checkReady is the check of each Runner for /readyz. The default is CheckReadiness.
	checkReady func(*Runner) error

	options  *process.Options
	config   *rest.Config // for the clients of the controllers
	leader   *election.Election
	factory  *shared.Factory
	monitor  informer.Monitor
	events   *process.Events
	canary   *canary.Canary
	mux      *http.ServeMux
	registry prometheus.Registerer
	debug    *explain.Handler
	runners  []*Runner
	tasks    []func(context.Context) error // run only in the leader
}

// newReplica returns a replica without controllers. Its Leases are in the namespace system.
func newReplica(t *testing.T, server http.RoundTripper, args ...string) *replica {
	t.Helper()
	flags := flag.NewFlagSet("test", flag.ContinueOnError)
	o := process.NewOptions("test", flags)
	must(t, flags.Parse(args))
	o.LeaderElectionNamespace = "system"
	r := &replica{options: o, checkReady: (*Runner).CheckReadiness, mux: http.NewServeMux()}
	r.Endpoints = testapi.Endpoints{T: t, Handler: r.mux}

	var err error
	config, lease := o.ClientConfig(testapi.Config(server)), o.Lease(o.Shard)
	r.leader, err = election.New(config, election.Options{
		Lease:           lease,
		LeaseDuration:   o.LeaseDuration,
		ShutdownTimeout: o.ShutdownTimeout,
		Disabled:        o.DisableLeaderElection,
	})
	must(t, err)
	config.Wrap(controller.RecordWrites)

	r.factory = shared.NewFactory(config, shared.FactoryOptions{
		Namespaces: o.Namespaces, ShardLabelSelector: o.ShardLabelSelector(), Monitor: &r.monitor, Leader: r.leader,
	})
	r.config = r.factory.ClientConfig()
	r.events, err = process.NewEvents(r.config, o.Name)
	must(t, err)
	leases, err := election.NewLeaseClient(r.config, lease.Namespace)
	must(t, err)
	r.canary = &canary.Canary{
		Leases: leases, Name: lease.Name + "-canary",
		Interval: o.CanaryInterval, UnhealthyAfter: o.CanaryUnhealthyAfter, OnMissed: r.factory.CheckConsistency,
	}
	r.tasks = append(r.tasks, r.canary.Run, r.monitor.LogUnusableCaches)

	registry := prometheus.NewRegistry()
	r.registry = prometheus.WrapRegistererWith(o.MetricLabels(), registry)
	r.registry.MustRegister(informermetrics.NewCollector(&r.monitor), metrics.NewLeaderCollector(lease.Name, r.leader.IsLeader))
	r.mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	r.debug, err = explain.NewHandler(r.config, r.leader.Elector(), &r.monitor)
	must(t, err)
	r.mux.Handle("/debug/", r.debug)
	return r
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mustAdd adds a controller. Call it before start.
func (r *replica) mustAdd(name string, o controller.Options, setup setupFunc) {
	r.T.Helper()
	scope, queueMetrics := r.factory.NewScope(context.Background()), metrics.NewQueueRecorder(name)
	queue := controller.NewQueue(name, queueMetrics.Instrument(r.options.QueueOptions(o)))
	r.T.Cleanup(queue.ShutDown) // a standby never runs its queue
	c, err := setup(scope, queue)
	must(r.T, err)
	runner, err := New(scope, queue, c, Options{
		Events:          r.events.NewRecorder(scheme.Scheme),
		ShutdownTimeout: r.options.ShutdownTimeout,
	})
	must(r.T, err)
	_, err = r.debug.Add(runner.ExplainTarget())
	must(r.T, err)
	r.registry.MustRegister(runner, queueMetrics.Collector(queue))
	r.runners, r.tasks = append(r.runners, runner), append(r.tasks, runner.Run)
}

// addController adds a controller of WebApps. If reconcile is nil, every reconcile succeeds.
func (r *replica) addController(name string, o controller.Options, reconcile controller.ReconcileFunc) {
	if reconcile == nil {
		reconcile = succeed
	}
	r.mustAdd(name, o, reconcileWebApps(reconcile))
}

// start runs the replica in the background, and gives it a second to sync and to reconcile.
func (r *replica) start() { r.startWithContext(r.T.Context()) }

func (r *replica) startWithContext(ctx context.Context) {
	r.Process = testapi.Start(ctx, r.T, func(ctx context.Context) error {
		r.serveProbes(ctx)
		defer r.leader.Start(ctx)()
		defer r.events.Start(ctx)()
		r.factory.Start(context.WithoutCancel(ctx))

		err := r.leader.Run(ctx, r.tasks...)

		stopping, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return errors.Join(err, r.factory.Shutdown(stopping))
	})
}

func (r *replica) serveProbes(ctx context.Context) {
	liveness := []canary.Check{{Name: "watches", Check: r.canary.Check}}
	readiness := []canary.Check{{Name: "shutdown", Check: ctx.Err}}
	for _, runner := range r.runners {
		liveness = append(liveness, canary.Check{Name: runner.Name(), Check: runner.CheckLiveness})
		readiness = append(readiness, canary.Check{
			Name:  runner.Name(),
			Check: func() error { return r.checkReady(runner) },
		})
	}
	r.mux.Handle("/healthz", canary.Healthz(r.leader.LivenessChecks(liveness...)...))
	r.mux.Handle("/readyz", canary.Healthz(readiness...))
}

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
	for _, outcome := range r.runners[0].queue.Recent() {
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
func (r *replica) write(name string) error { return testapi.Write(r.T.Context(), r.config, name) }
