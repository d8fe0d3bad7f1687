package manager

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
)

func setReady(app *v1alpha1.WebApp, status metav1.ConditionStatus, observedGeneration int64) {
	app.Status.Conditions = []metav1.Condition{{Type: "Ready", Status: status, Reason: "Rollout", ObservedGeneration: observedGeneration}}
}

func TestMetricsCountReconcilesAndFailingObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := newReplica(t, server)
		var callbacks atomic.Int32
		options := controller.Options{OnReconcile: func(controller.Outcome) { callbacks.Add(1) }}
		r.addController("webapp", options, func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			if key.Name == "invalid" {
				return controller.Result{}, controller.TerminalError(errors.New("invalid spec"))
			}
			return controller.Result{}, nil
		})
		r.start()

		server.put(t, "webapps", webApp("prod", "valid"))
		server.put(t, "webapps", webApp("prod", "invalid"))
		advance(5 * time.Second)

		r.checkMetrics("after two reconciles", map[string]string{
			`steadwatch_reconcile_duration_seconds_count{controller="webapp",result="success"}`:  "1",
			`steadwatch_reconcile_duration_seconds_count{controller="webapp",result="terminal"}`: "1",

			`steadwatch_failing_objects{controller="webapp"}`:         "1",
			`steadwatch_failing_longest_seconds{controller="webapp"}`: "5",

			`workqueue_adds_total{name="webapp"}`: "2",
			`workqueue_depth{name="webapp"}`:      "0",
		})
		if got := callbacks.Load(); got != 2 {
			t.Errorf("the controller's own OnReconcile was called %d times, want 2", got)
		}
	})
}

func TestMetricsGiveWaitingAndWorkerTimeByPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := newReplica(t, server)
		r.addController("webapp", controller.Options{Workers: 1}, func(context.Context, cache.ObjectName) (controller.Result, error) {
			time.Sleep(10 * time.Second)
			return controller.Result{}, nil
		})
		r.start()

		server.put(t, "webapps", webApp("prod", "first"))
		server.put(t, "webapps", webApp("prod", "second"))

		advance(4 * time.Second)
		r.checkMetrics("during the first reconcile", map[string]string{
			`steadwatch_worker_seconds_total{controller="webapp",priority="High"}`: "4",
		})
		advance(time.Minute)
		r.checkMetrics("after both", map[string]string{
			`steadwatch_worker_seconds_total{controller="webapp",priority="High"}`:         "20",
			`steadwatch_worker_seconds_total{controller="webapp",priority="Low"}`:          "0",
			`steadwatch_queue_duration_seconds_count{controller="webapp",priority="High"}`: "2",
			`steadwatch_queue_duration_seconds_sum{controller="webapp",priority="High"}`:   "10",
		})
	})
}

func TestMetricsOfInformers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "webapps", webApp("prod", "web"))
		server.reject(func(r request) bool { return r.namespace == "forbidden" })

		r := startReplica(t, server, "--namespaces=prod,forbidden")

		r.checkMetrics("after the start", map[string]string{
			`steadwatch_informer_objects{resource="webapps.platform.tejo.dev",watched_namespace="prod"}`:    "1",
			`steadwatch_informer_stale{resource="webapps.platform.tejo.dev",watched_namespace="prod"}`:      "0",
			`steadwatch_informer_stale{resource="webapps.platform.tejo.dev",watched_namespace="forbidden"}`: "1",
			// The second informer of a resource is the one that watches other shards.
			`steadwatch_informer_objects{resource="webapps.platform.tejo.dev#2",watched_namespace="prod"}`: "0",
		})
	})
}

func TestMetricsCountRequestsByStatusCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplica(t, newAPIServer(), "--leader-elect=false", "--watch-canary-interval=0")

		checkError(t, "the first create", r.write("config"), "")
		checkError(t, "the second create", r.write("config"), "Conflict")

		r.checkMetrics("after two writes", map[string]string{
			`rest_client_requests_total{code="200",host="apiserver",method="POST"}`:    "1",
			`rest_client_requests_total{code="409",host="apiserver",method="POST"}`:    "1",
			`rest_client_request_duration_seconds_count{host="apiserver",verb="POST"}`: "2",
		})
	})
}

func TestOnlyTheLeaderReportsObjectsThatAreNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const series = `steadwatch_objects_not_ready{controller="webapp",kind="WebApp",object_namespace="prod",reason="Rollout"}`
		server := newAPIServer()
		app := webApp("prod", "web")
		setReady(app, metav1.ConditionFalse, 1)
		server.put(t, "webapps", app)

		leader := startReplica(t, server)
		standby := startReplica(t, server)

		leader.checkMetrics("leader", map[string]string{series: "1"})
		standby.checkMetrics("standby", map[string]string{series: ""})
	})
}

func TestConvergenceIsMeasuredFromANewSpecUntilReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		listed, app := webApp("prod", "listed"), webApp("prod", "web")
		server.put(t, "webapps", listed)
		r := startReplica(t, server)
		check := func(when, wantCount, wantSeconds string) {
			t.Helper()
			r.checkMetrics(when, map[string]string{
				`steadwatch_convergence_seconds_count{controller="webapp"}`: wantCount,
				`steadwatch_convergence_seconds_sum{controller="webapp"}`:   wantSeconds,
			})
		}

		setReady(listed, metav1.ConditionTrue, 1)
		server.put(t, "webapps", listed)
		check("an object of the initial list is Ready", "", "")

		server.put(t, "webapps", app)
		advance(3 * time.Second)
		setReady(app, metav1.ConditionTrue, 1)
		server.put(t, "webapps", app)
		check("a new object is Ready", "1", "3")

		server.put(t, "webapps", app)
		check("its status is written again", "1", "3")

		app.Generation = 2
		server.put(t, "webapps", app)
		advance(4 * time.Second)
		check("it is Ready for the previous spec", "1", "3")

		setReady(app, metav1.ConditionTrue, 2)
		server.put(t, "webapps", app)
		check("it is Ready for the new spec", "2", "7")
	})
}
