//go:build long

package faults

import (
	"context"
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

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The default is long enough for three consistency checks of each informer. A shorter time
// distorts the load.
var idleDuration = flag.Duration("idle", 16*time.Minute, "for how long TestIdleLoad counts")

// hourlyLoad is the number of requests and new connections that informers cause in an hour.
type hourlyLoad struct{ requests, connections int }

// idleShape lists what the informers of one test case watch, and the most load that they may cause.
type idleShape struct {
	name       string
	resources  []schema.GroupVersionResource
	namespaces []string
	most       hourlyLoad
}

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
	shapes := []idleShape{
		{"20 kinds", kinds, namespaces[:1], hourlyLoad{requests: 320, connections: math.MaxInt}},
		{"1 kind in 200 namespaces", kinds[:1], namespaces, hourlyLoad{requests: 3_600, connections: math.MaxInt}},
		{"Events in 20 namespaces", events, namespaces[:20], hourlyLoad{requests: math.MaxInt, connections: 99}},
	}
	var meters []*loadMeter
	var measuring sync.WaitGroup
	t.Cleanup(measuring.Wait)
	for _, shape := range shapes {
		for _, of := range []library{clientGo, steadwatch} {
			m := &loadMeter{shape: shape, library: of}
			m.start(f)
			measuring.Go(func() { m.load, m.err = m.measure(t.Context()) })
			meters = append(meters, m)
		}
	}
	// Starting hundreds of informers uses so much CPU that the leaders of other tests would lose
	// their Leases. Therefore, this test calls t.Parallel only after all informers have synced.
	t.Parallel()
	measuring.Wait()

	var rows []string
	for _, m := range meters {
		got, most := m.load, m.shape.most
		rows = append(rows, fmt.Sprintf("| %s | %s | %d | %d |", m.shape.name, m.library, got.requests, got.connections))
		t.Run(fmt.Sprint(m.shape.name, "/", m.library), func(t *testing.T) {
			if m.err != nil {
				t.Fatal(m.err)
			}
			if m.library == steadwatch && got.requests > most.requests {
				t.Errorf("got %d requests an hour, want at most %d", got.requests, most.requests)
			}
			if m.library == steadwatch && got.connections > most.connections {
				t.Errorf("got %d new connections an hour, want at most %d", got.connections, most.connections)
			}
		})
	}
	t.Log("\n| idle | informers | requests an hour | new connections an hour |\n| --- | --- | --: | --: |\n" + strings.Join(rows, "\n"))
}

// loadMeter counts the requests and connections of a set of informers, by means of a proxy. It does
// not count the first list and the first watch of each informer, or the connections that they open.
type loadMeter struct {
	shape   idleShape
	library library

	informers          []cache.SharedIndexInformer
	proxy              *faultproxy.Proxy
	end                time.Time
	requests           atomic.Int64
	initialConnections int

	// The results of measure.
	load hourlyLoad
	err  error
}

// start starts an informer for each resource in each namespace, and waits until all informers have
// synced.
func (m *loadMeter) start(f *e2e.Fixture) {
	m.proxy = f.StartProxy(f.ControlPlane.Config())
	watched := map[string]bool{} // by path, of which each informer has its own
	m.proxy.Add(faultproxy.Rule{Match: func(r *http.Request) bool {
		if watched[r.URL.Path] {
			m.requests.Add(1)
		} else {
			watched[r.URL.Path] = faultproxy.IsWatch(r)
		}
		return false
	}})
	m.end = time.Now().Add(*idleDuration)
	m.informers = startInformers(f, m.library, m.proxy.Config(), m.shape.resources, m.shape.namespaces...)
	m.initialConnections = m.proxy.Counts().Connections
}

// measure waits until the informers have run for idleDuration, and returns their load. It returns
// an error as soon as an informer reports one.
func (m *loadMeter) measure(ctx context.Context) (hourlyLoad, error) {
	for ; ctx.Err() == nil && time.Now().Before(m.end); sleep(ctx, min(time.Second, time.Until(m.end))) {
		for _, i := range m.informers {
			if got := reportedError(i); got != "" {
				return hourlyLoad{}, fmt.Errorf("the informer for %s reports %q, want no error", i, got)
			}
		}
	}
	hourly := func(count int) int { return int(float64(count) / idleDuration.Hours()) }
	return hourlyLoad{hourly(int(m.requests.Load())), hourly(m.proxy.Counts().Connections - m.initialConnections)}, ctx.Err()
}
