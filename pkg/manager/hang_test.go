package manager

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

func (r *replica) checkExplanation(key, wantFirstLine string) {
	r.t.Helper()
	got, _, _ := strings.Cut(r.get(debugAddress, "/debug/explain?key="+key).Body.String(), "\n")
	if !regexp.MustCompile(wantFirstLine).MatchString(got) {
		r.t.Errorf("explain %s: got %q, want a match of %q", key, got, wantFirstLine)
	}
	_, why, _ := strings.Cut(got, ": ")
	if page := r.get(debugAddress, "/debug/pipeline").Body.String(); !strings.Contains(page, why) {
		r.t.Errorf("got the page %s, want %q in it", page, why)
	}
}

func TestHungDependencyIsVisibleAndBlocksOnlyItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		server.put(t, "configmaps", webApp("other", "a")) // a real list never has the resourceVersion 0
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
			server.put(t, "webapps", webApp("hung", fmt.Sprint("db-", n)))
			advance(time.Millisecond)
		}

		advance(11 * time.Minute)
		server.put(t, "webapps", webApp("healthy", "web"))
		advance(time.Second)
		r.checkReconciled("beside the hung namespace", "healthy/web")
		r.checkExplanation("hung/db-0", "^progressing: its reconcile has been running for 11m1s$")
		r.checkExplanation("hung/db-5", `its namespace is at its limit of 4 workers, held by hung/db-0 \(11m1s\), hung/db-1`)
		r.checkMetrics("before the deadline", stalled("0", "0"))

		advance(5 * time.Minute)
		r.checkExplanation("hung/db-0", "^broken: reconcile timed out")
		r.checkMetrics("after the deadline", stalled("4", "0"))
		advance(13 * time.Minute)
		r.checkMetrics("while a worker is free", stalled("4", "0"))

		server.put(t, "webapps", webApp("second", "db"))
		advance(time.Second)
		server.put(t, "webapps", webApp("healthy", "late"))
		advance(time.Second)
		r.checkExplanation("healthy/late", "because the workers are held by hung/db-")
		r.checkProbe("with two hung namespaces", "/healthz", "")
	})
}

// status.Update detaches a late write from the context of its reconcile, as this test does.
func TestNoWriteOutlivesTheLeaseOrTheShutdown(t *testing.T) {
	for name, end := range map[string]func(*replica, *apiServer){
		"the Lease is lost": func(_ *replica, server *apiServer) { server.reject(isForLeases) },
		"the shutdown":      func(r *replica, _ *apiServer) { r.cancel() },
	} {
		synctest.Test(t, func(t *testing.T) {
			server := newAPIServer()
			r := startReplica(t, server)
			server.hang(func(r request) bool { return r.resource == "configmaps" })
			result := make(chan error, 1)
			go func() { result <- r.writeWithContext(context.Background(), "late") }()
			synctest.Wait()

			end(r, server)
			<-r.done

			if synctest.Wait(); len(result) == 0 {
				t.Errorf("%s: a write is still in flight after Run has returned", name)
			}
			checkError(t, name, <-result, "canceled")
		})
	}
}

func TestLogSaysThatTheQueueWasShutDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
		r := newReplica(t, newAPIServer(), "--leader-elect=false")
		r.addController("webapp", controller.Options{}, nil)
		r.startWithContext(klog.NewContext(t.Context(), logger))

		r.controllers.registry.list()[0].queue.ShutDown()
		synctest.Wait()

		if got := logger.GetSink().(ktesting.Underlier).GetBuffer().String(); !strings.Contains(got, "its queue was shut down") {
			t.Errorf("got the log %s, want it to name the queue", got)
		}
	})
}
