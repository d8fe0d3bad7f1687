//go:build long

package faults

import (
	"flag"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/hack/e2e"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy"
)

// The default has room for two consistency checks of each informer. A shorter time understates the load.
var idleDuration = flag.Duration("idle", 11*time.Minute, "for how long TestIdleLoad counts")

// hourlyLoad is what informers ask of the API server in an hour.
type hourlyLoad struct{ requests, connections int }

// TestIdleLoad counts the requests and new connections of informers whose objects do not change.
func TestIdleLoad(t *testing.T) {
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	kinds := installKinds(f, 20)
	for _, kind := range kinds {
		_, err := objects(f, kind).Create(t.Context(), newObject(kind, "quiet"), metav1.CreateOptions{})
		f.Must(err)
	}
	namespaces := []string{f.Namespace}
	for len(namespaces) < 200 {
		namespaces = append(namespaces, fmt.Sprint(f.Namespace, "-", len(namespaces))) // a watch does not need them to exist
	}
	events := []schema.GroupVersionResource{corev1.SchemeGroupVersion.WithResource("events")} // without a watch cache, so no bookmarks
	shapes := []struct {
		name       string
		resources  []schema.GroupVersionResource
		namespaces []string
		most       hourlyLoad
	}{
		{"20 kinds", kinds, namespaces[:1], hourlyLoad{requests: 3_600, connections: math.MaxInt}},
		{"1 kind in 200 namespaces", kinds[:1], namespaces, hourlyLoad{requests: 15_000, connections: math.MaxInt}},
		{"Events in 20 namespaces", events, namespaces[:20], hourlyLoad{requests: math.MaxInt, connections: 99}},
	}
	libraries := []library{clientGo, steadwatch}

	var runs []*idleRun
	for _, shape := range shapes {
		for _, of := range libraries {
			runs = append(runs, startIdleRun(f, of, shape.resources, shape.namespaces))
		}
	}
	// Starting hundreds of informers keeps the CPU so busy that the leaders of other tests would
	// lose their Leases. Therefore, only the waiting runs in parallel with those tests.
	t.Parallel()

	rows := make([]string, len(runs))
	var subtests sync.WaitGroup // all at once, whatever -parallel says
	for n := range rows {
		shape, of := shapes[n/len(libraries)], libraries[n%len(libraries)]
		subtests.Go(func() {
			t.Run(fmt.Sprint(shape.name, "/", of), func(t *testing.T) {
				got := runs[n].measure(t)
				rows[n] = fmt.Sprintf("| %s | %s | %d | %d |", shape.name, of, got.requests, got.connections)
				if of == steadwatch && got.requests > shape.most.requests {
					t.Errorf("got %d requests an hour, want at most %d", got.requests, shape.most.requests)
				}
				if of == steadwatch && got.connections > shape.most.connections {
					t.Errorf("got %d new connections an hour, want at most %d", got.connections, shape.most.connections)
				}
			})
		})
	}
	subtests.Wait()
	t.Log("\n| idle | informers | requests an hour | new connections an hour |\n| --- | --- | --: | --: |\n" + strings.Join(rows, "\n"))
}

// idleRun is a set of running informers behind a proxy that counts their load. The counts leave
// out the first list and the first watch of each informer, and the connections for those.
type idleRun struct {
	informers        []cache.SharedIndexInformer
	proxy            *faultproxy.Proxy
	start            time.Time
	requests         atomic.Int64
	firstConnections int
}

// startIdleRun starts an informer for each resource in each namespace, and waits until all of
// them have synced.
func startIdleRun(f *e2e.Fixture, of library, resources []schema.GroupVersionResource, namespaces []string) *idleRun {
	r := &idleRun{proxy: f.StartProxy(f.ControlPlane.Config()), start: time.Now()}
	watched := map[string]bool{} // by path, of which each informer has its own
	r.proxy.Add(faultproxy.Rule{Match: func(request *http.Request) bool {
		if watched[request.URL.Path] {
			r.requests.Add(1)
		} else {
			watched[request.URL.Path] = faultproxy.IsWatch(request)
		}
		return false
	}})
	r.informers = startInformers(f, of, r.proxy.Config(), resources, namespaces...)
	r.firstConnections = r.proxy.Counts().Connections
	return r
}

// measure waits until the informers have run for idleDuration, and returns their load since they
// started. It fails the test if an informer reports an error in the meantime.
func (r *idleRun) measure(t *testing.T) hourlyLoad {
	for end := r.start.Add(*idleDuration); time.Now().Before(end); time.Sleep(min(time.Second, time.Until(end))) {
		for _, i := range r.informers {
			if got := reportedError(i); got != "" && !t.Failed() {
				t.Errorf("the informer for %s reports %q, want no error", i, got)
			}
		}
	}
	hourly := func(count int) int { return int(float64(count) / time.Since(r.start).Hours()) }
	return hourlyLoad{hourly(int(r.requests.Load())), hourly(r.proxy.Counts().Connections - r.firstConnections)}
}
