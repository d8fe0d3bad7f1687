package runner

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func notReadySeries(reason string) string {
	return `steadwatch_objects_not_ready{controller="webapp",kind="WebApp",object_namespace="prod",reason="` + reason + `"}`
}

func TestWorkIsCountedOnceByItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const series = `steadwatch_finished_objects_total{controller="webapp",kind="WebApp",object_namespace="prod",result=`
		server := testapi.NewServer()
		report := func(app *v1alpha1.WebApp, state status.State) {
			status.Set(&app.Status.Conditions, app.Generation, state)
			server.Put(t, "webapps", app)
		}
		check := func(r *replica, when, succeeded, failed, notReadyReason, notReady string) {
			t.Helper()
			r.CheckMetrics(when, map[string]string{
				series + `"succeeded"}`: succeeded, series + `"failed"}`: failed, notReadySeries(notReadyReason): notReady,
			})
		}
		report(webApp("prod", "old"), status.Failed("Dump", "no space"))
		leader, standby := startReplica(t, server), startReplica(t, server)
		check(leader, "an object failed before the start", "0", "0", "Dump", "")

		good, bad := webApp("prod", "good"), webApp("prod", "bad")
		report(good, status.Running("Dump", "it runs"))
		report(bad, status.Running("Dump", "it runs"))
		check(leader, "two objects run", "0", "0", "Dump", "")

		report(good, status.Degraded("Forbidden", "no quota"))
		check(leader, "one cannot continue", "0", "0", "Forbidden", "1")

		report(good, status.Succeeded("Dump", "3 GB"))
		report(bad, status.Failed("Dump", "no space"))
		bad.Generation++
		report(bad, status.State{})
		check(leader, "both have finished, and one was edited", "1", "1", "Dump", "")
		check(standby, "standby", "", "", "Dump", "")

		bad.DeletionTimestamp, bad.Finalizers = new(metav1.Now()), []string{"example.com/dump"}
		server.Put(t, "webapps", bad)
		check(leader, "a deletion is stuck", "1", "1", "Terminating", "1")
	})
}

func TestResultSeriesAreBounded(t *testing.T) {
	counter, labels := newResultCounter("backup"), map[string]bool{}
	for n := range 2 * maxNamespaces {
		labels[counter.namespaceLabel(fmt.Sprint(n))] = true
	}
	if len(labels) != maxNamespaces+1 || counter.namespaceLabel("0") != "0" {
		t.Errorf("got %d values, want the first %d namespaces and _other", len(labels), maxNamespaces)
	}
}

func TestHealthyObjectsStayReadyUnderARateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, apps := testapi.NewServer(), map[string]*v1alpha1.WebApp{}
		healthy := status.Ready("Available", "it exists")
		for n := range 10 {
			app := webApp("prod", fmt.Sprint("db-", n))
			status.Set(&app.Status.Conditions, 1, healthy)
			apps[app.Name] = app
			server.Put(t, "webapps", app)
		}
		system := rate.NewLimiter(3, 3)
		r := newReplica(t, server)
		reconcile := func(_ context.Context, key cache.ObjectName) (_ controller.Result, err error) {
			app, state := apps[key.Name], healthy
			if !system.Allow() {
				err = status.CheckFailed(controller.RetryAfter(errors.New("429"), 2*time.Second), time.Minute)
				state = status.Combine(state, err)
			}
			before := fmt.Sprint(app.Status)
			if status.Set(&app.Status.Conditions, 1, state); !isReady(app) {
				t.Errorf("%s has lost Ready", key)
			}
			if fmt.Sprint(app.Status) != before {
				server.Update("webapps", key.Namespace, key.Name, func(o *unstructured.Unstructured) {
					o.Object["status"], _ = runtime.DefaultUnstructuredConverter.ToUnstructured(&app.Status)
				})
			}
			return controller.Result{}, err
		}
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
			primary.AddEventHandler(queue.EnqueueSelf().IgnoreStatusUpdates())
			return Controller{Primary: primary, Reconcile: reconcile}, nil
		})
		r.start()
		r.CheckMetrics("after the start", map[string]string{notReadySeries("CheckFailed"): "7"})
		r.CheckBody("/debug/pipeline", `"retrying":7`, true)

		testapi.Advance(20 * time.Second)
		r.CheckMetrics("after the retries", map[string]string{notReadySeries("CheckFailed"): ""})
		r.CheckBody("/debug/pipeline", `"converged":10`, true)
	})
}
