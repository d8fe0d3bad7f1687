package runner

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// A stallCase breaks some stages, and then makes a change. By default, the change is an edit of two
// WebApps in namespace a and of one WebApp in namespace b.
type stallCase struct {
	name      string
	faults    faults
	tenant    string
	fromStart bool
	takesOver bool // The replica is a standby until the stages break.
	args      []string
	change    func(*pipeline)
	want      string // This is the result of pipeline.signals 20 minutes after the change.
}

func editing(count int, edits ...func(*v1alpha1.WebApp)) func(*pipeline) {
	return func(p *pipeline) {
		editApps(p.T, p.server, "a", count, 2, edits...)
		editApps(p.T, p.server, "b", 1, 2, edits...)
	}
}

func editConfigMap(p *pipeline) {
	p.server.Put(p.T, "configmaps", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "app0"}})
}

func terminating(app *v1alpha1.WebApp) {
	app.DeletionTimestamp, app.Finalizers = new(metav1.Now()), []string{"example.com/cleanup"}
}

func withoutStatus(app *v1alpha1.WebApp) { app.Status.Conditions = nil }

func withPause(app *v1alpha1.WebApp) {
	app.Annotations = map[string]string{apis.PausedAnnotation: "true"}
}

// The table omits the faults that crash the process. It also omits the faults that block a mutex,
// such as a hanging index function, because they stop the clock of package synctest.
var stallCases = []stallCase{
	{
		name:   "transport of the informer hangs",
		faults: faults{"informer transport": hangs},
		want:   "broken informer_stale",
	},
	{name: "credential plugin hangs", faults: faults{"credentials": hangs}, args: []string{"--leader-elect=false"},
		want: "broken informer_stale"},
	{
		name:      "cache never syncs",
		faults:    faults{"informer transport": drops},
		fromStart: true,
		want:      "broken informer_stale /readyz",
	},
	{
		name:      "cache is never confirmed",
		faults:    faults{"informer transport": hangs},
		takesOver: true,
		want:      "broken informer_stale",
	},
	{name: "UnmarshalJSON hangs", faults: faults{"decode": hangs}, want: "broken informer_stale"},
	{name: "UnmarshalJSON panics", faults: faults{"decode": panics}, want: "blocked failing objects_not_ready"},
	{name: "transform hangs", faults: faults{"transform": hangs}, want: "broken informer_stale"},
	{name: "transform panics", faults: faults{"transform": panics}, want: "blocked failing objects_not_ready"},
	{name: "index function panics", faults: faults{"index": panics}, want: "broken informer_failed"},
	{name: "handler hangs", faults: faults{"handler": hangs}, want: "broken informer_stale stalled:cache"},
	{name: "handler hangs in the initial list", faults: faults{"handler": hangs}, fromStart: true,
		want: "broken informer_stale stalled:cache"},
	{name: "handler panics", faults: faults{"handler": panics}, want: "broken informer_failed stalled:cache"},
	{name: "handler exits", faults: faults{"handler": exits}, want: "broken informer_stale stalled:cache"},
	{name: "handler is forgotten", faults: faults{"handler": drops}, fromStart: true, change: editing(2, withoutStatus),
		want: "broken stalled:cache"},
	{name: "predicate drops an edit", faults: faults{"handler": drops}, want: "broken stalled:cache"},
	{name: "predicate drops a deletion", faults: faults{"handler": drops}, change: editing(2, terminating),
		want: "broken objects_not_ready stalled:cache"},
	{
		name:   "mapping function hangs",
		faults: faults{"mapping": hangs},
		change: editConfigMap,
		want:   "broken informer_stale",
	},
	{
		name:   "mapping function panics",
		faults: faults{"mapping": panics},
		change: editConfigMap,
		want:   "converged informer_failed",
	},
	{
		name:   "mapping function exits",
		faults: faults{"mapping": exits},
		change: editConfigMap,
		want:   "broken informer_stale",
	},
	{
		name:   "rate limiter hangs",
		faults: faults{"write": drops, "rate limiter": hangs},
		want:   "broken failing stalled:worker",
	},
	{
		name:   "rate limiter waits for a day",
		faults: faults{"write": drops, "rate limiter": drops},
		want:   "retrying failing",
	},
	{
		name:   "OnReconcile hangs",
		faults: faults{"OnReconcile": hangs},
		change: editing(12),
		want:   "broken stalled:worker",
	},
	{name: "all reconciles deadlock", faults: faults{"reconcile": hangs}, want: "broken stalled:worker /healthz"},
	{name: "all reconciles deadlock with a backlog", faults: faults{"reconcile": hangs}, change: editing(12),
		args: []string{"--workers-per-namespace=5"}, want: "broken stalled:queue stalled:worker /healthz"},
	{name: "one namespace deadlocks with a backlog", faults: faults{"reconcile": hangs}, change: editing(12),
		want: "broken stalled:worker /healthz"},
	{name: "reconcile panics", faults: faults{"reconcile": panics}, want: "broken failing"},
	{name: "reconcile exits", faults: faults{"reconcile": exits}, want: "broken stalled:cache"},
	{name: "reconcile does nothing", faults: faults{"reconcile": drops}, want: "broken stalled:status"},
	{
		name:   "only status.observedGeneration stays behind",
		faults: faults{"reconcile": drops},
		want:   "broken stalled:status",
		change: editing(2, withoutStatus, func(app *v1alpha1.WebApp) { app.Status.ObservedGeneration = 1 }),
	},
	{name: "reconcile leaves its finalizer", faults: faults{"reconcile": drops}, change: editing(2, terminating),
		want: "blocked objects_not_ready"},
	{name: "log writer blocks", faults: faults{"log": hangs}, want: "broken stalled:worker /healthz"},

	// A restart would not help in these cases, so /healthz must pass.
	{
		name:   "one poison object",
		faults: faults{"reconcile": hangs},
		tenant: "a",
		change: editing(1),
		want:   "broken stalled:worker",
	},
	{
		name:   "twelve poison objects",
		faults: faults{"reconcile": hangs},
		tenant: "a",
		change: editing(12),
		want:   "broken stalled:worker",
	},
	{
		name:      "reconciles hang again after a restart",
		faults:    faults{"reconcile": hangs},
		fromStart: true,
		want:      "broken stalled:worker",
	},

	// Nothing is ignored in these cases, so nothing must be reported.
	{name: "no fault", want: "converged"},
	{
		name:   "long backlog of slow reconciles",
		faults: faults{"reconcile": isSlow},
		change: editing(40),
		want:   "converged",
	},
	{name: "paused objects", change: editing(2, withPause), want: "paused"},
	{name: "Events cannot be sent", faults: faults{"events": hangs}, want: "converged"},

	// These cases are known gaps. The Runner cannot tell them from what the author intended.
	{
		name:   "mapping function drops a change",
		faults: faults{"mapping": drops},
		change: editConfigMap,
		want:   "converged",
	},
	{
		name:   "reconcile does nothing and has no status",
		faults: faults{"reconcile": drops},
		change: editing(2, withoutStatus),
		want:   "converged",
	},
}

// begin starts a replica, breaks its stages, and makes the change.
func (c stallCase) begin(t *testing.T, log io.Writer) *pipeline {
	p := &pipeline{server: testapi.NewServer(), faults: c.faults, tenant: c.tenant, log: log}
	editApps(t, p.server, "a", 2, 1)
	editApps(t, p.server, "b", 1, 1)
	stopLeader := func() {}
	if c.takesOver {
		stopLeader = startReplica(t, p.server).Cancel
	}
	p.isBroken.Store(c.fromStart)
	p.run(t, c.args...)
	testapi.Advance(2 * time.Minute)
	p.isBroken.Store(true)
	stopLeader()
	// The open watches end within this time, so the change needs a new request.
	testapi.Advance(30 * time.Second)
	if c.change == nil {
		c.change = editing(2)
	}
	c.change(p)
	return p
}

func TestSignalsOfEachBrokenStage(t *testing.T) {
	skipIfShort(t)
	for _, c := range stallCases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := c.begin(t, io.Discard)
				testapi.Advance(20 * time.Minute)
				if got := p.signals(); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func failsLiveness(p *pipeline) bool { return p.Get("/healthz").Code != http.StatusOK }

// supervise acts as the kubelet for two hours, and calls breakAgain for each new process. If isBusy
// is true, it edits an object in namespace b every minute and counts the edits that take effect.
func (c stallCase) supervise(t *testing.T, isBusy bool, breakAgain func(*pipeline)) (restarts, applied int) {
	p := c.begin(t, io.Discard)
	for generation := int64(3); generation < 123; generation++ {
		if isBusy {
			editApps(t, p.server, "b", 1, generation)
		}
		testapi.Advance(time.Minute)
		for _, o := range p.server.List("webapps") {
			if statusfield.Conditions(o)[0].ObservedGeneration == generation {
				applied++
			}
		}
		if failsLiveness(p) {
			restarts++
			p.Cancel()
			<-p.Done
			p = &pipeline{server: p.server, faults: c.faults, tenant: c.tenant, log: io.Discard}
			breakAgain(p)
			p.run(t, c.args...)
		}
	}
	return restarts, applied
}

func TestLivenessCuresADeadlockAndDoesNotLoop(t *testing.T) {
	skipIfShort(t)
	poison := func(p *pipeline) { editApps(p.T, p.server, "a", 4, 2) }
	tests := []struct {
		stallCase
		isBusy, isPermanent      bool
		wantRestarts, minApplied int
	}{
		{stallCase{name: "a rare deadlock"}, true, false, 1, 95},
		{stallCase{name: "a permanent deadlock"}, true, true, 1, 0},
		{stallCase{name: "poison objects next to a busy tenant", tenant: "a", change: poison}, true, true, 0, 100},
		{stallCase{name: "poison objects in an idle cluster", tenant: "a", change: poison}, false, true, 1, 0},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.faults, c.args = faults{"reconcile": hangs}, []string{"--leader-elect=false"}
				restarts, applied := c.supervise(t, c.isBusy, func(p *pipeline) { p.isBroken.Store(c.isPermanent) })
				if restarts != c.wantRestarts || applied < c.minApplied {
					t.Errorf("got %d restarts and %d applied edits, want %d and at least %d",
						restarts, applied, c.wantRestarts, c.minApplied)
				}
			})
		})
	}
}

func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates hours of a running process")
	}
}

// logBuffer collects a log. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

func (b *logBuffer) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), text)
}

func TestLogSaysWhatHasStalled(t *testing.T) {
	for _, c := range []struct {
		stallCase
		wantLines int // in 18 minutes
	}{
		{stallCase{name: "a predicate", faults: faults{"handler": drops}, want: "To skip objects on purpose"}, 2},
		{stallCase{name: "three hanging reconciles", faults: faults{"reconcile": hangs}, want: "(*pipeline).passes"}, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log logBuffer
				p := c.begin(t, &log)
				testapi.Advance(18 * time.Minute)
				if got := log.count(c.want); got != c.wantLines {
					t.Errorf("got %d lines with %q, want %d", got, c.want, c.wantLines)
				}
				p.CheckProbe("after the log", "/healthz", "")
			})
		})
	}
}

// In each process, the first reconcile of a poison object fails, as it does while an informer that
// the reconcile has requested is syncing. The retry hangs.
func TestObjectsThatNeverSucceedCauseAtMostOneRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		editApps(t, server, "a", 2, 1)
		editApps(t, server, "b", 10, 1)
		start := func() *replica {
			var tried sync.Map
			r := newReplica(t, server, "--leader-elect=false")
			r.addController("webapp", controller.Options{}, func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
				if key.Namespace == "b" {
					return controller.Result{}, nil
				}
				if _, isRetry := tried.LoadOrStore(key, true); isRetry {
					<-t.Context().Done()
				}
				return controller.Result{}, errors.New("not listed yet")
			})
			r.start()
			return r
		}
		r, restarts := start(), 0
		for range 120 {
			if testapi.Advance(time.Minute); r.Get("/healthz").Code != http.StatusOK {
				r.Cancel()
				<-r.Done
				r, restarts = start(), restarts+1
			}
		}
		if restarts > 1 {
			t.Errorf("got %d restarts in two hours, want at most 1", restarts)
		}
	})
}
