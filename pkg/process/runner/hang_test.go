package runner

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func (r *replica) checkExplanation(key, wantFirstLine string) {
	r.T.Helper()
	got, _, _ := strings.Cut(r.Get("/debug/explain?key="+key).Body.String(), "\n")
	if !regexp.MustCompile(wantFirstLine).MatchString(got) {
		r.T.Errorf("explain %s: got %q, want a match of %q", key, got, wantFirstLine)
	}
	_, why, _ := strings.Cut(got, ": ")
	if page := r.Get("/debug/pipeline").Body.String(); !strings.Contains(page, why) {
		r.T.Errorf("got the page %s, want %q in it", page, why)
	}
}

func TestHungDependencyIsVisibleAndBlocksOnlyItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "configmaps", webApp("other", "a")) // a real list never has the resourceVersion 0
		r := newReplica(t, server, "--leader-elect=false")
		r.addController("webapp", controller.Options{}, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			if key.Namespace != "healthy" {
				<-ctx.Done()
			}
			return controller.Result{}, ctx.Err()
		})
		r.start()
		stalled := func(worker, queue string) map[string]string {
			const series = `steadwatch_stalled_objects{controller="webapp",stage=%q}`
			return map[string]string{fmt.Sprintf(series, "worker"): worker, fmt.Sprintf(series, "queue"): queue}
		}
		for n := range 20 {
			server.Put(t, "webapps", webApp("hung", fmt.Sprint("db-", n)))
			testapi.Advance(time.Millisecond)
		}

		testapi.Advance(11 * time.Minute)
		server.Put(t, "webapps", webApp("healthy", "web"))
		testapi.Advance(time.Second)
		r.checkReconciled("beside the hung namespace", "healthy/web")
		r.checkExplanation("hung/db-0", "^progressing: its reconcile has been running for 11m1s$")
		r.checkExplanation("hung/db-5", `its namespace is at its limit of 4 workers, held by hung/db-0 \(11m1s\), hung/db-1`)
		r.CheckMetrics("before the deadline", stalled("0", "0"))

		testapi.Advance(5 * time.Minute)
		r.checkExplanation("hung/db-0", "^broken: reconcile timed out")
		r.CheckMetrics("after the deadline", stalled("4", "0"))
		testapi.Advance(13 * time.Minute)
		r.CheckMetrics("while a worker is free", stalled("4", "0"))

		server.Put(t, "webapps", webApp("second", "db"))
		testapi.Advance(time.Second)
		server.Put(t, "webapps", webApp("healthy", "late"))
		testapi.Advance(time.Second)
		r.checkExplanation("healthy/late", "because the workers are held by hung/db-")
		r.CheckProbe("with two hung namespaces", "/healthz", "")
	})
}

// If this test fails, it times out, because synctest.Wait does not return while a goroutine waits
// for a mutex.
func TestEndpointsRespondAlthoughAnIndexFunctionHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server)
		r.checkReady = (*Runner).CheckSync // CheckReadiness would report that no key has been enqueued
		unblock := make(chan struct{})
		defer close(unblock)
		hang := func(any) ([]string, error) {
			<-unblock
			return nil, nil
		}
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, _ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{Indexers: cache.Indexers{"x": hang}})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		r.start()

		server.Put(t, "webapps", webApp("prod", "web"))
		testapi.Advance(11 * time.Second)

		r.CheckProbe("meanwhile", "/healthz", "")
		r.CheckProbe("meanwhile", "/readyz", "")
		r.CheckMetrics("meanwhile", map[string]string{
			`steadwatch_informer_stale{resource="webapps.platform.tejo.dev",watched_namespace=""}`: "1",
		})
		r.CheckBody("/debug/pipeline", "an index function has not returned", true)
		testapi.CheckError(t, "a write of another kind", r.write("settings"), "")
	})
}
