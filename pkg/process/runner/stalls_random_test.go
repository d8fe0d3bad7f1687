package runner

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

var seedFlag = flag.Uint64("seed", 0, "the first seed of the tests with random input; 0 picks a new one")

// healthyShape describes a controller that ignores nothing, but can look as if it did.
type healthyShape struct {
	Objects        int
	MaxDuration    time.Duration // of a reconcile
	FirstListAfter time.Duration // of a secondary informer
	StatusWriter   string        // "self", "other" or "none"

	Fails, HasGeneration, HasMissingCRD, HasOneKey, IsSharded, FailsOver bool
}

func randomShape(random *rand.Rand) healthyShape {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	s := healthyShape{
		Objects:        1 + random.IntN(30),
		MaxDuration:    []time.Duration{time.Second, time.Minute, 14 * time.Minute}[random.IntN(3)],
		FirstListAfter: []time.Duration{0, 0, 20 * time.Minute}[random.IntN(3)],
		StatusWriter:   []string{"self", "self", "other", "none"}[random.IntN(4)],
		Fails:          oneIn(2),
		HasGeneration:  !oneIn(4),
		HasMissingCRD:  oneIn(3),
		HasOneKey:      oneIn(6),
		FailsOver:      oneIn(3),
	}
	s.IsSharded = !s.HasOneKey && oneIn(3)
	return s
}

// healthyRun runs one or two replicas of a healthy controller.
type healthyRun struct {
	healthyShape
	t      *testing.T
	seed   uint64
	server *testapi.Server
	start  time.Time
	calls  atomic.Uint64
}

func (h *healthyRun) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case strings.HasSuffix(r.URL.Path, "/widgets"):
		return testapi.Failure(http.StatusNotFound, metav1.StatusReasonNotFound)
	case strings.HasSuffix(r.URL.Path, "/b/configmaps") && time.Since(h.start) < h.FirstListAfter:
		return testapi.Failure(http.StatusGatewayTimeout, metav1.StatusReasonTimeout)
	}
	return h.server.RoundTrip(r)
}

func (h *healthyRun) startReplica() *replica {
	// With an odd seed, namespace a works while the first list of namespace b is missing.
	args := []string{"--leader-elect-lease-duration=5m", "--namespaces=" + []string{"b", "a,b"}[h.seed%2]}
	if h.IsSharded {
		args = append(args, "--shard=blue")
	}
	r := newReplica(h.t, h, args...)
	r.mustAdd("webapp", controller.Options{}, func(s *shared.Scope, q *controller.Queue) (Controller, error) {
		apps := shared.Namespaced[*v1alpha1.WebApp](s, webApps, shared.Options{Sharded: true})
		shared.Namespaced[*corev1.ConfigMap](s, corev1.SchemeGroupVersion.WithResource("configmaps"), shared.Options{})
		if h.HasMissingCRD {
			shared.Namespaced[*unstructured.Unstructured](s, webApps.GroupVersion().WithResource("widgets"),
				shared.Options{Optional: true})
		}
		if h.HasOneKey {
			apps.AddEventHandler(q.EnqueueMapped(func(metav1.Object) []cache.ObjectName { return []cache.ObjectName{{Name: "config"}} }))
			return Controller{Reconcile: h.reconcile}, nil
		}
		apps.AddEventHandler(q.EnqueueSelf().IgnoreStatusUpdates())
		return Controller{Primary: apps, Pausable: true, Reconcile: h.reconcile}, nil
	})
	r.startWithContext(klog.NewContext(h.t.Context(), textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(io.Discard)))))
	return r
}

func (h *healthyRun) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	random := rand.New(rand.NewPCG(h.seed, h.calls.Add(1)))
	select {
	case <-ctx.Done():
		return controller.Result{}, ctx.Err()
	case <-time.After(time.Duration(random.Int64N(int64(h.MaxDuration)))):
	}
	switch n := random.IntN(10); {
	case h.Fails && n < 3:
		return controller.Result{}, errors.New("failed")
	case h.Fails && n == 3:
		return controller.Result{}, controller.TerminalError(errors.New("failed for good"))
	case n == 4:
		return controller.Result{RequeueAfter: 20 * time.Minute, Reason: "waiting for a backup"}, nil
	case h.StatusWriter == "self":
		h.writeStatus(key)
	}
	return controller.Result{}, nil
}

// update changes a WebApp on the server. It does nothing if the WebApp does not exist.
func (h *healthyRun) update(name cache.ObjectName, change func(*unstructured.Unstructured)) {
	h.server.Update("webapps", name.Namespace, name.Name, change)
}

func (h *healthyRun) writeStatus(key cache.ObjectName) {
	h.update(key, func(o *unstructured.Unstructured) {
		o.Object["status"] = map[string]any{"observedGeneration": o.GetGeneration()}
	})
}

// edit pauses or resumes a WebApp, or gives it a new spec, which can be undecodable.
func (h *healthyRun) edit(random *rand.Rand, key cache.ObjectName) {
	h.update(key, func(o *unstructured.Unstructured) {
		if random.IntN(4) == 0 {
			o.SetAnnotations(map[string]string{apis.PausedAnnotation: fmt.Sprint(!apis.IsPaused(o))})
			return
		}
		o.Object["spec"] = map[string]any{"drainTimeout": []string{"1s", "2s", "3s", "4"}[random.IntN(4)]}
		if h.HasGeneration {
			o.SetGeneration(o.GetGeneration() + 1)
		}
	})
}

func (h *healthyRun) createObjects() (keys []cache.ObjectName) {
	for n := range h.Objects {
		app := webApp([]string{"b", "a"}[n%2], fmt.Sprint("app", n))
		if h.IsSharded && n%3 < 2 {
			app.Labels = map[string]string{apis.ShardLabel: "blue"}
		}
		if !h.HasGeneration {
			app.Generation = 0
		}
		h.server.Put(h.t, "webapps", app)
		keys = append(keys, cache.MetaObjectToName(app))
	}
	return keys
}

func TestHealthyControllersNeverStall(t *testing.T) {
	skipIfShort(t)
	first := cmp.Or(*seedFlag, rand.Uint64())
	for seed := first; seed < first+12; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testHealthyController(t, seed) }) })
	}
}

func testHealthyController(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	h := &healthyRun{
		healthyShape: randomShape(random),
		t:            t,
		seed:         seed,
		server:       testapi.NewServer(),
		start:        time.Now(),
	}
	keys := h.createObjects()
	r := h.startReplica()
	var standby *replica
	if h.FailsOver {
		standby = h.startReplica()
	}
	stalled := regexp.MustCompile(`steadwatch_stalled_objects{.*} [1-9]`)
	for minute := range 60 {
		if random.IntN(2) == 0 {
			h.edit(random, keys[random.IntN(len(keys))])
		}
		if h.StatusWriter == "other" && minute%4 == 0 {
			for _, key := range keys {
				h.writeStatus(key)
			}
		}
		if h.FailsOver && minute == 30 {
			r.Cancel()
			r = standby
		}
		testapi.Advance(time.Minute)
		if series := stalled.FindString(r.Get("/metrics").Body.String()); series != "" {
			t.Fatalf("minute %d of %+v: got %s, want no stall", minute, h.healthyShape, series)
		}
		r.CheckProbe(fmt.Sprint("minute ", minute), "/healthz", "")
	}
	r.CheckBody("/metrics", "steadwatch_stalled_objects{", true)
}
