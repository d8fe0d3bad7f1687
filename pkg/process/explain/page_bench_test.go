//go:build unix

package explain

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// BenchmarkPage measures the CPU that an open web page costs with 10,000 objects, and the highest age of its data. It
// sends the requests of page/main.js on the real clock, for three seconds in each iteration:
//
//	go test -run '^$' -bench Page -benchtime 10x ./pkg/process/explain
func BenchmarkPage(b *testing.B) {
	failure := errors.New(`apply Deployment: admission webhook "images.example.com" denied the request: the image has no signature`)
	b.Run("converged", func(b *testing.B) { benchmarkPage(b, nil, "") })
	b.Run("failing", func(b *testing.B) { benchmarkPage(b, failure, "") })
	b.Run("failing-with-find", func(b *testing.B) { benchmarkPage(b, failure, "signature") })
}

func benchmarkPage(b *testing.B, failure error, find string) {
	handler := handlerWithManyObjects(b, 10_000, failure)
	refresh := func() { serve(handler, http.MethodGet, "/debug/pipeline?kind=webapp&find="+find) }
	shared := handler.lists[handler.targets[0]]
	refresh()
	runtime.GC()

	ticker := time.NewTicker(500 * time.Millisecond)
	defer ticker.Stop()
	var maxAge time.Duration
	start, before := time.Now(), cpuTime(b)
	for b.Loop() {
		for range 6 {
			<-ticker.C
			maxAge = max(maxAge, time.Since(shared.latest.Now))
			refresh()
		}
		serve(handler, http.MethodGet, "/debug/explain?kind=webapp&format=json&key=prod/web")
	}
	b.ReportMetric(100*(cpuTime(b)-before).Seconds()/time.Since(start).Seconds(), "%-of-a-core")
	b.ReportMetric(maxAge.Seconds(), "s-max-age")
	b.ReportMetric(0, "ns/op") // which is only the time between the requests
}

// handlerWithManyObjects returns a Handler for Ready WebApps, each of whose reconciles has returned failure.
func handlerWithManyObjects(b *testing.B, objects int, failure error) *Handler {
	web := webApp("web", ready)
	server := &apiServer{list: []any{web}, responses: map[string]any{webPath: web}}
	for n := range objects - 1 {
		app := webApp(fmt.Sprint("app-", n), ready, isTrue("Progressing"), isTrue("Degraded"), isTrue("DependenciesReady"))
		app.Namespace = fmt.Sprint("team-", n%50)
		server.list = append(server.list, app)
	}
	config := &rest.Config{Host: "http://apiserver", Transport: server}
	webApps, err := informer.New[*v1alpha1.WebApp](config, webAppResource, informer.Options{})
	if err != nil {
		b.Fatal(err)
	}
	go webApps.RunWithContext(b.Context())
	if err := informer.WaitForCacheSync(b.Context(), webApps); err != nil {
		b.Fatal(err)
	}

	queue := controller.NewQueue("webapp", controller.Options{
		RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[cache.ObjectName](time.Hour, time.Hour),
	})
	b.Cleanup(queue.ShutDown)
	quiet := klog.NewContext(b.Context(), klog.Logger{})
	for _, o := range webApps.Items() {
		queue.Add(cache.MetaObjectToName(o))
		queue.ProcessNextItem(quiet, func(context.Context, cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, failure
		})
	}
	return newHandler(b, config, nil, Target{Resource: webAppResource, Queue: queue, Informers: []*informer.Informer{webApps}})
}

func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
