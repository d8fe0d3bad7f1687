//go:build unix

package explain

import (
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// BenchmarkPage measures the cost of an open web page with 10,000 objects. At that size, the page
// polls every 2 seconds.
func BenchmarkPage(b *testing.B) {
	const objects, interval = 10_000, 2 * time.Second
	server := &apiServer{}
	for n := range objects {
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
	handler := newHandler(b, config, nil,
		Target{Resource: webAppResource, Queue: newQueue(b, "webapp"), Informers: []*informer.Informer{webApps}})

	before := cpuTime(b)
	for b.Loop() {
		serve(handler, http.MethodGet, "/debug/pipeline?kind=webapp")
	}
	perRequest := (cpuTime(b) - before) / time.Duration(b.N)
	b.ReportMetric(100*perRequest.Seconds()/interval.Seconds(), "%-of-a-core")
}

func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
