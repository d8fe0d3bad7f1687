package explain

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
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

// leastBytesAllocated returns the lowest number of bytes that one of several calls to f allocates.
// The minimum leaves out what other goroutines allocate, and the refilling of pools.
func leastBytesAllocated(f func()) uint64 {
	least := ^uint64(0)
	for range 20 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}
