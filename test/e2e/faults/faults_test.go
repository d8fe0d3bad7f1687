//go:build long

package faults

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var faultsDuration = flag.Duration("faults", 12*time.Minute, "how long TestFaults runs; its outage ends after 6 minutes")

// fault is a failure between the controller and the API server. Calling begin injects it.
type fault struct {
	name  string
	most  time.Duration // how long a change may wait
	begin func(*trial)
}

var faults = []fault{
	{"none", 5 * time.Second, func(*trial) {}},
	{"the watch on WebApps goes silent", 75 * time.Second, func(r *trial) {
		r.proxy.Add(faultproxy.Rule{URL: "/webapps?", OpenWatchesOnly: true, Freeze: true})
	}},
	{"a connection is half dead: pings are answered, requests are not", 75 * time.Second, func(r *trial) {
		r.proxy.Add(faultproxy.Rule{URL: "/webapps?", OpenWatchesOnly: true, Freeze: true, WholeConnection: true})
	}},
	{"all watches are silent, new ones too", 3 * time.Minute, func(r *trial) {
		r.proxy.Add(faultproxy.Rule{URL: "watch=true", Freeze: true})
	}},
	{"every watch ends as soon as it is opened", 3 * time.Minute, func(r *trial) {
		r.proxy.Add(faultproxy.Rule{URL: "watch=true", Status: http.StatusOK})
	}},
	{"every watch fails with 410", 3 * time.Minute, func(r *trial) {
		r.proxy.Add(faultproxy.Rule{URL: "watch=true", Status: http.StatusGone})
	}},
	{"the API server is down for 5 minutes", 60 * time.Second, func(r *trial) {
		r.proxy.Close()
		time.Sleep(5 * time.Minute)
		if err := r.proxy.Restart(); err != nil {
			r.Errorf("restart the proxy: %v", err)
		}
		r.endOutage()
	}},
	{"etcd is restored from a backup, and the API server restarted", 35 * time.Second, func(r *trial) {
		backup, err := r.ControlPlane.Snapshot(r.Context())
		r.Must(err)
		time.Sleep(time.Minute) // the changes in this minute will be lost
		r.Must(r.ControlPlane.Restore(r.Context(), backup))
		r.endOutage()
	}},
	{"the permission for the canary's Lease is missing", 5 * time.Second, func(r *trial) {
		r.proxy.Add(faultproxy.Rule{URL: "steadwatch-canary", Status: http.StatusForbidden})
	}},
}

// TestFaults runs the installed binary under each of the faults above, with its real intervals. It
// changes a WebApp every 7 seconds, and measures how long each change takes to reach the
// Deployment. It prints the table in docs/reference/operate.md. The test measures real time, so it needs
// sleeps and upper bounds.
func TestFaults(t *testing.T) {
	t.Parallel()
	rows := make([]string, len(faults))
	t.Cleanup(func() {
		t.Log("\n| what is wrong | a change waits: median | at most | restarts |\n| --- | --- | --- | --- |\n" + strings.Join(rows, "\n"))
	})
	var trials sync.WaitGroup // all at once, whatever -parallel says: they mostly wait
	defer trials.Wait()
	for n, injected := range faults {
		trial := func(t *testing.T) {
			r := newTrial(t, strings.HasPrefix(injected.name, "etcd"))
			r.measure(injected)
			most := slices.Max(r.waits)
			rows[n] = fmt.Sprintf("| %s | %.0f s | %.0f s | %d |", injected.name, e2e.Median(r.waits).Seconds(), most.Seconds(), r.restarts)
			if most > injected.most {
				t.Errorf("%s: a change waited for %s, want at most %s", injected.name, most, injected.most)
			}
		}
		trials.Go(func() { t.Run(fmt.Sprint(n), trial) })
	}
}

// trial is the run of the controller under one fault.
type trial struct {
	*e2e.Fixture
	proxy      *faultproxy.Proxy
	kubeconfig string
	restarts   int

	mu sync.Mutex
	// changes holds the time of each change that has not reached the Deployment yet. The key is the
	// number in the image's tag.
	changes map[int]time.Time
	waits   []time.Duration
}

// newTrial prepares a trial. If alone is true, the trial gets its own control plane, because its
// fault would affect the other trials.
func newTrial(t *testing.T, alone bool) *trial {
	var control *controlplane.ControlPlane
	if alone {
		control = controlplane.ForTest(t, controlplane.Config{})
		e2e.InstallCRDs(t, control)
	} else {
		control = e2e.SharedControlPlane(t)
	}
	f := e2e.NewFixture(t, control)
	e2e.ControllerBinary(t) // build it now, outside of any timed wait
	proxy := f.StartProxy(control.Config())
	return &trial{Fixture: f, proxy: proxy, kubeconfig: f.KubeconfigOf(proxy.Config()), changes: map[int]time.Time{}}
}

// measure runs the controller, injects the fault after one minute, and records how long each change
// waits.
func (r *trial) measure(injected fault) {
	ctx, cancel := context.WithTimeout(r.Context(), *faultsDuration)
	defer cancel()
	r.CreateApp(func(s *v1alpha1.WebAppSpec) { s.Image = "web:0" })
	var running sync.WaitGroup
	running.Go(func() { r.kubelet(ctx) })
	r.WaitForNewLeader("")
	running.Go(func() { r.change(ctx) })
	running.Go(func() { r.observe(ctx) })
	// The canary writes once a minute. The worst time for a fault is just after that write.
	time.Sleep(time.Minute + 2*time.Second)
	injected.begin(r)
	running.Wait()
	// The remaining changes had not reached the Deployment when the observation ended.
	end, _ := ctx.Deadline()
	for _, since := range r.changes {
		r.waits = append(r.waits, end.Sub(since))
	}
}

// kubelet runs the controller as a kubelet would. It restarts the controller 10 seconds after it
// exits, and sends SIGTERM when /healthz has failed for a minute.
func (r *trial) kubelet(ctx context.Context) {
	for ; ctx.Err() == nil; r.restarts++ {
		p, ended := r.RunBinary(r.kubeconfig), make(chan struct{})
		go func() { _ = p.WaitForExit(); close(ended) }() // any exit is a restart
		for failures := 0; failures < 3; {
			select {
			case <-ctx.Done():
				return
			case <-ended:
				failures = 3
			case <-time.After(20 * time.Second):
				if failures++; e2e.HTTPGet("http://"+p.HealthAddress+"/healthz") == "ok" {
					failures = 0
				}
			}
		}
		r.Log("restarted:", p.LogEnd())
		_ = p.Signal(syscall.SIGTERM) // it may have exited already
		<-ended
		time.Sleep(10 * time.Second)
	}
}

// change gives the WebApp another image every 7 seconds.
func (r *trial) change(ctx context.Context) {
	for n := 1; ctx.Err() == nil; n++ {
		time.Sleep(7 * time.Second)
		at := time.Now()
		patch := fmt.Appendf(nil, `{"spec": {"image": "web:%d"}}`, n)
		_, err := r.WebApps.Patch(ctx, "web", types.MergePatchType, patch, metav1.PatchOptions{})
		r.mu.Lock()
		if err == nil {
			r.changes[n] = at
		}
		r.mu.Unlock()
	}
}

// observe records when the Deployment has caught up.
func (r *trial) observe(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		d, err := r.Kube.AppsV1().Deployments(r.Namespace).Get(ctx, "web", metav1.GetOptions{})
		if err != nil {
			continue
		}
		var has int
		_, _ = fmt.Sscanf(d.Spec.Template.Spec.Containers[0].Image, "web:%d", &has) // every image of this test has that form
		r.mu.Lock()
		for n, since := range r.changes {
			if n <= has {
				r.waits = append(r.waits, time.Since(since))
				delete(r.changes, n)
			}
		}
		r.mu.Unlock()
	}
}

// endOutage restarts the clock of each change that is still waiting, because no controller can work during an outage.
func (r *trial) endOutage() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n := range r.changes {
		r.changes[n] = time.Now()
	}
}
