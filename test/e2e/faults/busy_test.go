//go:build long

package faults

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// busyCache is an informer behind a proxy, for a resource that changes five times a second.
type busyCache struct {
	*e2e.Fixture
	informer    *informer.Informer
	proxy       *faultproxy.Proxy
	stopChanges context.CancelFunc
}

// startBusyCache returns after the changes have made the informer send its probes more often.
func startBusyCache(t *testing.T, control *controlplane.ControlPlane) *busyCache {
	f := e2e.NewFixture(t, control)
	ctx, stop := context.WithCancel(t.Context())
	c := &busyCache{Fixture: f, proxy: f.StartProxy(control.Config()), stopChanges: stop}
	c.informer = e2e.SyncedInformer[*corev1.ConfigMap](f, c.proxy.Config(), e2e.ConfigMapResource, informer.Options{Namespace: f.Namespace})
	var changing sync.WaitGroup
	changing.Go(func() {
		for ; ctx.Err() == nil; sleep(ctx, 200*time.Millisecond) {
			m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "busy-"}}
			_, _ = f.ConfigMaps().Create(ctx, m, metav1.CreateOptions{}) // fails during a restore
		}
	})
	t.Cleanup(changing.Wait)
	time.Sleep(35 * time.Second)
	return c
}

func (c *busyCache) wantChangeWithin(limit time.Duration) (name string) {
	c.Helper()
	m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "change-"}}
	m, err := c.ConfigMaps().Create(c.Context(), m, metav1.CreateOptions{})
	c.Must(err)
	took, err := e2e.TimeUntil(limit, isCached(c.Fixture, c.informer, m.Name))
	c.Check("the change after "+e2e.Seconds(took), err)
	c.Log("a change took", e2e.Seconds(took))
	return m.Name
}

func TestBusyWatch(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fault      func(*busyCache)
		most       time.Duration
		wantSilent int
	}{
		"goes silent": {func(c *busyCache) { c.proxy.Add(faultproxy.Rule{OpenWatchesOnly: true, Freeze: true}) }, 75 * time.Second, 1},
		"has a half-dead connection": {func(c *busyCache) {
			c.proxy.Add(faultproxy.Rule{OpenWatchesOnly: true, Freeze: true, WholeConnection: true})
		}, 35 * time.Second, 0}, // a probe closes the connection first
		"goes quiet": {func(c *busyCache) {
			c.stopChanges()
			time.Sleep(90 * time.Second)
		}, 5 * time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startBusyCache(t, e2e.SharedControlPlane(t))
			test.fault(c)
			c.wantChangeWithin(test.most)
			c.Check("silent watches", e2e.Equal(c.informer.Status().SilentWatches, test.wantSilent))
			c.Check("relists", e2e.Equal(c.informer.Status().ForcedRelists, 0))
		})
	}
}

func TestLateWatchOfABusyCache(t *testing.T) {
	t.Parallel()
	const delay = 45 * time.Second
	c := startBusyCache(t, e2e.SharedControlPlane(t))

	c.proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Lag: delay})
	c.informer.CheckConsistency() // as a late canary would

	took, err := e2e.TimeUntil(2*delay, reportsError(c.informer))
	c.Check("the report after "+e2e.Seconds(took), err)
	c.Log("after", e2e.Seconds(took), "the informer reports:", reportedError(c.informer))
	for range 4 {
		c.wantChangeWithin(delay + 5*time.Second)
	}
	c.Check("relists", e2e.Equal(c.informer.Status().ForcedRelists, 0))
}

// At first, such watches cannot be told from silent ones, so the informer can relist.
func TestLateWatchesOfAQuietCache(t *testing.T) {
	t.Parallel()
	const delay = 35 * time.Second
	c := startBusyCache(t, e2e.SharedControlPlane(t))
	c.stopChanges()
	time.Sleep(40 * time.Second) // the next bookmark is now too late for the idle timeout

	c.proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Lag: delay})
	time.Sleep(3 * time.Minute)
	relists := c.informer.Status().ForcedRelists
	t.Log(relists, "relists before the delay was known")

	for start := time.Now(); time.Since(start) < 90*time.Second; {
		c.wantChangeWithin(2*delay + 10*time.Second)
	}
	c.Check("relists", e2e.Equal(c.informer.Status().ForcedRelists, relists))
}

func TestRefusedConnectionsCauseNoRelist(t *testing.T) {
	t.Parallel()
	c := startBusyCache(t, e2e.SharedControlPlane(t))
	var lists atomic.Int32
	c.proxy.Add(faultproxy.Rule{Match: func(r *http.Request) bool {
		if !faultproxy.IsWatch(r) && !strings.Contains(r.Header.Get("Accept"), "as=PartialObjectMetadata") {
			lists.Add(1)
		}
		return false
	}})

	c.stopChanges() // so that the API server can still serve the old resourceVersion
	c.proxy.Close()
	time.Sleep(time.Minute)
	c.Must(c.proxy.Restart())

	c.wantChangeWithin(35 * time.Second)
	time.Sleep(90 * time.Second) // for the consistency check that follows an outage
	c.Check("relists", e2e.Equal(lists.Load(), 0))
	c.Check("the status error", e2e.Equal(reportedError(c.informer), ""))
}

func TestRestoreUnderABusyCache(t *testing.T) {
	t.Parallel()
	c := startBusyCache(t, controlplane.ForTest(t, controlplane.Config{}))
	backup, err := c.ControlPlane.Snapshot(t.Context())
	c.Must(err)
	// Without the proxy's errors during the restart, only a probe can reveal the restore.
	c.informer = e2e.SyncedInformer[*corev1.ConfigMap](c.Fixture, c.ControlPlane.Config(), e2e.ConfigMapResource,
		informer.Options{Namespace: c.Namespace})
	undone := c.wantChangeWithin(5 * time.Second)
	time.Sleep(time.Minute)

	c.Must(c.ControlPlane.Restore(t.Context(), backup))

	c.wantChangeWithin(45 * time.Second)
	c.Check("whether an object from after the backup is cached", e2e.Equal(isCached(c.Fixture, c.informer, undone)() == nil, false))
}
