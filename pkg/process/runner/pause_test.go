package runner

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

const pausedSeries = `steadwatch_objects_paused{controller="webapp",kind="WebApp",object_namespace="prod"}`

func pausedWebApp(reason string) *v1alpha1.WebApp {
	app := webApp("prod", "web")
	app.Annotations = map[string]string{apis.PausedAnnotation: reason}
	return app
}

func (r *replica) addPausableController(reconcile controller.ReconcileFunc) {
	r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
		c, err := reconcileWebApps(reconcile)(scope, queue)
		c.Pausable = true
		return c, err
	})
}

func TestWhichObjectsArePaused(t *testing.T) {
	deleted := pausedWebApp("incident")
	deleted.DeletionTimestamp = new(metav1.Now())
	undecodable := func(reason string) metav1.Object {
		app := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"drainTimeout": "1"}}}
		app.SetGroupVersionKind(webApp("", "").GroupVersionKind())
		app.SetNamespace("prod")
		app.SetName("web")
		app.SetAnnotations(map[string]string{apis.PausedAnnotation: reason})
		return app
	}
	for name, test := range map[string]struct {
		before, after metav1.Object
		wantPaused    bool
	}{
		"a reason":                  {pausedWebApp(""), pausedWebApp("incident"), true},
		"an empty value":            {pausedWebApp("incident"), pausedWebApp(""), false},
		"false":                     {pausedWebApp("incident"), pausedWebApp("false"), false},
		"no annotation":             {pausedWebApp("incident"), webApp("prod", "web"), false},
		"being deleted":             {pausedWebApp("incident"), deleted, false},
		"paused while undecodable":  {pausedWebApp(""), undecodable("incident"), true},
		"resumed while undecodable": {pausedWebApp("incident"), undecodable(""), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := testapi.NewServer()
				server.Put(t, "webapps", test.before)
				r := newReplica(t, server)
				var calls atomic.Int32
				// This controller has no event handler, so only the Runner can enqueue the object.
				setup := func(scope *shared.Scope, _ *controller.Queue) (Controller, error) {
					primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
					return Controller{Primary: primary, Pausable: true, Reconcile: counting(&calls)}, nil
				}
				r.mustAdd("webapp", controller.Options{}, setup)
				r.start()

				server.Put(t, "webapps", test.after)

				wantCalls, wantGauge := int32(1), ""
				if test.wantPaused {
					wantCalls, wantGauge = 0, "1"
				}
				if got := calls.Load(); got != wantCalls {
					t.Errorf("got %d reconciles, want %d", got, wantCalls)
				}
				r.CheckMetrics("after the change", map[string]string{pausedSeries: wantGauge})
			})
		})
	}
}

func TestPausedObjectIsNeitherFailingNorNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			failing  = `steadwatch_failing_objects{controller="webapp"}`
			notReady = `steadwatch_objects_not_ready{controller="webapp",kind="WebApp",object_namespace="prod",reason="Rollout"}`
		)
		server := testapi.NewServer()
		app := webApp("prod", "web")
		setReady(app, metav1.ConditionFalse, 1)
		server.Put(t, "webapps", app)
		leader := newReplica(t, server)
		leader.addPausableController(func(context.Context, cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, errors.New("failed")
		})
		leader.start()
		standby := newReplica(t, server)
		standby.addPausableController(succeed)
		standby.start()
		testapi.Advance(time.Minute)
		leader.CheckMetrics("before the pause", map[string]string{failing: "1", notReady: "1", pausedSeries: ""})

		app.Annotations = map[string]string{apis.PausedAnnotation: "incident\x1b[2J"}
		server.Put(t, "webapps", app)

		leader.CheckMetrics("during the pause", map[string]string{failing: "0", notReady: "", pausedSeries: "1"})
		standby.CheckMetrics("of the standby", map[string]string{pausedSeries: ""})
		leader.CheckBody("/debug/explain?kind=webapp&key=prod/web", `with the reason: incident\x1b[2J`, true)
	})
}

func TestPauseIsNoPartOfTheTimeToConverge(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates an hour of a running process")
	}
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server)
		r.addPausableController(succeed)
		r.start()
		server.Put(t, "webapps", pausedWebApp("incident"))
		testapi.Advance(time.Hour)

		app := webApp("prod", "web")
		server.Put(t, "webapps", app)
		setReady(app, metav1.ConditionTrue, 1)
		server.Put(t, "webapps", app)

		r.CheckBody("/metrics", `steadwatch_convergence_seconds_count{controller="webapp"} 1`, false)
	})
}

// A tenant must not be able to hide an object from a controller that enforces a policy.
func TestAnnotationHasNoEffectUnlessTheControllerOptsIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server)
		var calls atomic.Int32
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			apps := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
			apps.AddEventHandler(queue.EnqueueSelf())
			return Controller{Primary: apps, Reconcile: counting(&calls)}, nil
		})
		r.start()
		app := pausedWebApp("hide me")
		setReady(app, metav1.ConditionFalse, 1)

		server.Put(t, "webapps", app)

		if got := calls.Load(); got != 1 {
			t.Errorf("got %d reconciles, want 1", got)
		}
		const notReady = `steadwatch_objects_not_ready{controller="webapp",kind="WebApp",object_namespace="prod",reason="Rollout"}`
		r.CheckMetrics("with the annotation", map[string]string{pausedSeries: "", notReady: "1"})
		r.CheckBody("/debug/explain?kind=webapp&key=prod/web", "paused", false)
	})
}
