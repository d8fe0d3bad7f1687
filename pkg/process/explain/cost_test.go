package explain

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestExplainingOneObjectAllocatesTheSameAmongManyObjects(t *testing.T) {
	// fail leaves a key in its backoff. The reconcile takes time, so that it counts as worker time.
	fail := func(f *fixture, key cache.ObjectName) {
		f.queue.Add(key)
		f.queue.ProcessNextItem(klog.NewContext(context.Background(), logr.Discard()),
			func(context.Context, cache.ObjectName) (controller.Result, error) {
				time.Sleep(time.Millisecond)
				return controller.Result{}, errors.New("quota exceeded")
			})
	}
	for _, state := range []controller.KeyState{controller.StateDelayed, controller.StateQueued} {
		t.Run(string(state), func(t *testing.T) {
			bytesAmong := func(objects int) (bytes uint64) {
				synctest.Test(t, func(t *testing.T) {
					var cached []any
					var keys []cache.ObjectName
					for n := range objects {
						app := webApp(fmt.Sprint("other-", n))
						if n == objects-1 {
							app.Name = "web"
						}
						cached, keys = append(cached, app), append(keys, cache.MetaObjectToName(app))
					}
					f := start(t, setup{cached: cached, live: map[string]any{webPath: webApp("web")}})
					for _, key := range keys {
						fail(f, key)
					}
					if state == controller.StateQueued {
						for _, key := range keys {
							f.queue.Add(key)
						}
					}
					if d := f.explainWeb(t); d.Verdict != retrying {
						t.Fatalf("got the verdict %s (%s), want retrying", d.Verdict, d.Why)
					}
					bytes = leastBytesAllocated(func() { f.explainWeb(t) })
				})
				return bytes
			}
			if few, many := bytesAmong(300), bytesAmong(3000); many > few+few/10 {
				t.Errorf("got %d bytes among 3,000 objects, want at most 10%% more than the %d bytes among 300", many, few)
			}
		})
	}
}

func TestReadsFollowTheObjectsThatWereAskedFor(t *testing.T) {
	const existing = 1200
	for name, test := range map[string]struct{ asked, changed, wantRequests, wantObjects int }{
		"two changed objects":               {asked: 2, changed: 2, wantRequests: 2, wantObjects: 2},
		"ten changed objects":               {asked: 10, changed: 10, wantRequests: 1 + 8, wantObjects: 200 + 8},
		"a kind with two changed objects":   {asked: existing, changed: 2, wantRequests: 2, wantObjects: 2},
		"a kind with ten changed objects":   {asked: existing, changed: 10, wantRequests: 3, wantObjects: existing},
		"a kind whose objects have changed": {asked: existing, changed: existing, wantRequests: 3, wantObjects: existing},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := setup{live: map[string]any{}}
				var requests, objects int
				var subjects []subject
				for n := range existing {
					app := webApp(fmt.Sprint("web-", n), ready)
					s.cached = append(s.cached, app)
					s.live[strings.TrimSuffix(webPath, "web")+app.Name] = func() any {
						requests++
						objects++
						return app
					}
					if n%(existing/test.asked) == 0 {
						subjects = append(subjects, subject{cache.MetaObjectToName(app), app.ResourceVersion, true})
					}
				}
				for n := range test.changed {
					subjects[n*(test.asked/test.changed)].ResourceVersion = "4"
				}
				s.live[strings.TrimSuffix(webPath, "/web")] = func(r *http.Request) any {
					page := pageOf(s.cached, r)
					requests++
					objects += len(page["items"].([]any))
					return page
				}

				for _, text := range start(t, s).explainMany(t, "text", subjects) {
					if !strings.HasPrefix(text, "converged: ") || strings.Contains(text, "API server") {
						t.Fatalf("got\n%s\nwant converged, without a warning", text)
					}
				}
				if requests != test.wantRequests || objects != test.wantObjects {
					t.Errorf("got %d requests for %d objects, want %d for %d", requests, objects, test.wantRequests, test.wantObjects)
				}
			})
		})
	}
}

// The plugin gives up after a minute without a response, and a namespace is answered as a whole.
func TestManyChangedObjectsAreNotReadOneByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const existing, asked, latency = 3000, 100, time.Second
		s := setup{live: map[string]any{}, options: informer.Options{IdleTimeout: time.Hour}}
		var subjects []subject
		for n := range existing {
			app := webApp(fmt.Sprint("web-", n), ready)
			s.cached = append(s.cached, app)
			if n >= existing-asked {
				subjects = append(subjects, subject{cache.MetaObjectToName(app), "4", true})
				s.live[strings.TrimSuffix(webPath, "web")+app.Name] = func() any {
					time.Sleep(latency)
					return app
				}
			}
		}
		s.live[strings.TrimSuffix(webPath, "/web")] = func(r *http.Request) any {
			time.Sleep(latency)
			return pageOf(s.cached, r)
		}
		f := start(t, s)
		started := time.Now()

		for _, text := range f.explainMany(t, "text", subjects) {
			if !strings.HasPrefix(text, "converged: ") || strings.Contains(text, "API server") {
				t.Fatalf("got\n%s\nwant converged, without a warning", text)
			}
		}
		if got, want := time.Since(started), 6*latency; got != want {
			t.Errorf("the request took %s, want %s for the six pages of the namespace", got, want)
		}
	})
}

// pageOf returns the page of a list of WebApps that r asks for.
func pageOf(apps []any, r *http.Request) map[string]any {
	from, _ := strconv.Atoi(r.FormValue("continue"))
	limit, _ := strconv.Atoi(r.FormValue("limit"))
	to := min(from+limit, len(apps))
	var metadata metav1.ListMeta
	if to < len(apps) {
		metadata.Continue = strconv.Itoa(to)
	}
	return map[string]any{"kind": "WebAppList", "metadata": metadata, "items": apps[from:to]}
}

// leastBytesAllocated returns the lowest number of bytes that one of many calls to f allocates.
// The minimum leaves out what other goroutines allocate, and the refilling of pools. With the race
// detector, pools drop items at random, so that most calls have to refill one.
func leastBytesAllocated(f func()) uint64 {
	least := ^uint64(0)
	for range 200 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}
