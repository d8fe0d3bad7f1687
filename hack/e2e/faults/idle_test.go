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
	t.Parallel()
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

	rows := make([]string, len(shapes)*len(libraries))
	var subtests sync.WaitGroup // all at once, whatever -parallel says
	for n := range rows {
		shape, of := shapes[n/len(libraries)], libraries[n%len(libraries)]
		subtests.Go(func() {
			t.Run(fmt.Sprint(shape.name, "/", of), func(t *testing.T) {
				got := measureIdleLoad(e2e.NewFixture(t, f.ControlPlane), of, shape.resources, shape.namespaces)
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

// startingInformers lets one subtest at a time start its informers. Hundreds of initial lists at
// once would overload the API server, and the leaders of other tests would lose their Leases.
var startingInformers sync.Mutex

// measureIdleLoad counts from the start of the informers, but leaves out their first list, their first watch and the
// connections for those. It fails the test if an informer reports an error.
func measureIdleLoad(f *e2e.Fixture, of library, resources []schema.GroupVersionResource, namespaces []string) hourlyLoad {
	proxy := f.StartProxy(f.ControlPlane.Config())
	var requests atomic.Int64
	watched := map[string]bool{} // by path, of which each informer has its own
	proxy.Add(faultproxy.Rule{Match: func(r *http.Request) bool {
		if watched[r.URL.Path] {
			requests.Add(1)
		} else {
			watched[r.URL.Path] = faultproxy.IsWatch(r)
		}
		return false
	}})

	var end time.Time
	var informers []cache.SharedIndexInformer
	func() {
		startingInformers.Lock()
		defer startingInformers.Unlock()
		end = time.Now().Add(*idleDuration)
		informers = startInformers(f, of, proxy.Config(), resources, namespaces...)
	}()
	firstConnections := proxy.Counts().Connections
	for ; time.Now().Before(end); time.Sleep(min(time.Second, time.Until(end))) {
		for _, i := range informers {
			if got := reportedError(i); got != "" && !f.Failed() {
				f.Errorf("the informer for %s reports %q, want no error", i, got)
			}
		}
	}
	hourly := func(count int) int { return int(float64(count) / idleDuration.Hours()) }
	return hourlyLoad{hourly(int(requests.Load())), hourly(proxy.Counts().Connections - firstConnections)}
}
