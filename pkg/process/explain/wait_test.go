package explain

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The key prod/web is the last of 1,000 keys in its namespace, which may use four of the five workers.
func TestAnObjectIsNotConvergedWhileItsKeyHasWaitedLong(t *testing.T) {
	const (
		doAddWorkers = "Give the controller more Workers (and WorkersPerNamespace, if it is set), or give its calls a shorter timeout."
		backlog      = "it has waited for a worker for 18m22s, because the queue holds 508 keys for 5 workers " +
			"(at most 4 for its namespace), and a reconcile takes 9s on average"
	)
	outdated := ready
	outdated.ObservedGeneration--
	tests := []struct {
		name      string
		app       *v1alpha1.WebApp
		reconcile time.Duration // 0 if the workers do not run
		wait      time.Duration
		isRaised  bool // whether the key gets a higher priority at the end
		want      diagnosis
	}{
		{
			name: "the system hangs", app: webApp("web", ready), reconcile: 9 * time.Second, wait: 1102 * time.Second,
			want: diagnosis{Verdict: progressing, Why: backlog, Do: doAddWorkers},
		},
		{
			name: "a higher priority does not end the wait", app: webApp("web", ready),
			reconcile: 9 * time.Second, wait: 1102 * time.Second, isRaised: true,
			want: diagnosis{Verdict: progressing, Why: backlog, Do: doAddWorkers},
		},
		{
			name: "a change waits", app: webApp("web", outdated), reconcile: 9 * time.Second, wait: 1102 * time.Second,
			want: diagnosis{Verdict: progressing, Why: backlog, Do: doAddWorkers},
		},
		{
			name: "slow reconciles are named", app: webApp("web", ready), reconcile: 45 * time.Second, wait: 70 * time.Second,
			want: diagnosis{Verdict: progressing, Do: doAddWorkers,
				Why: "it has waited for a worker for 1m10s, because its namespace is at its limit of 4 workers, held by prod/"},
		},
		{
			name: "the workers have not started", app: webApp("web", ready), wait: time.Minute,
			want: diagnosis{Verdict: progressing, Do: "Check /readyz",
				Why: "it has waited for a worker for 1m0s, because no worker is running"},
		},
		{
			name: "a resync that drains within a minute", app: webApp("web", ready),
			reconcile: 240 * time.Millisecond, wait: 59 * time.Second,
			want: diagnosis{Verdict: converged, Why: ready.Message, Do: doNothing},
		},
		{
			name: "a blocked object keeps its cause", app: webApp("web", notReady), reconcile: 9 * time.Second, wait: 1102 * time.Second,
			want: diagnosis{Verdict: blocked, Why: notReady.Message, Do: doFixCause},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, setup{cached: []any{test.app}, live: map[string]any{webPath: test.app},
					options: informer.Options{IdleTimeout: time.Hour}})
				key := cache.MetaObjectToName(test.app)
				for n := range 999 {
					f.queue.AddWithPriority(cache.NewObjectName("prod", fmt.Sprint(n)), controller.PriorityLow)
				}
				f.queue.AddWithPriority(key, controller.PriorityLow)
				if test.reconcile > 0 {
					f.runWorkers(t, test.reconcile)
				}
				time.Sleep(test.wait)
				synctest.Wait()
				if test.isRaised {
					f.queue.AddWithPriority(key, controller.PriorityHigh)
				}

				for source, text := range map[string]string{
					"explain":    f.explainWeb(t).String(),
					"the page":   getJSON[pageData](t, f.handler, "/debug/pipeline").Objects[0].String(),
					"the plugin": f.explainMany(t, "text", []subject{{ObjectName: key}})[0],
				} {
					cause, advice := fmt.Sprintf("%s: %s", test.want.Verdict, test.want.Why), "\n→ "+test.want.Do
					if !strings.HasPrefix(text, cause) || !strings.Contains(text, advice) {
						t.Errorf("%s: got\n%s\nwant %q and %q", source, text, cause, advice)
					}
				}
			})
		})
	}
}

// An object can become Ready while its pods are listed. The finding then belongs to the Ready version.
func TestAFindingAboutAPodDoesNotLetAWaitingObjectConverge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app, old := webApp("web", ready), webApp("web", notReady)
		old.ResourceVersion = "4"
		f := start(t, setup{cached: []any{old}, live: map[string]any{webPath: old}, options: informer.Options{IdleTimeout: time.Hour}})
		becomeReady := sync.OnceFunc(func() { // The pods are listed by two concurrent requests.
			f.server.list = []any{app}
			f.informer.Confirm()
		})
		f.server.responses[podsPath] = func() any {
			becomeReady()
			time.Sleep(2 * time.Second)
			return podList(pod("web-1", runningUnready))
		}
		if d := f.explainWeb(t); d.Verdict != converged {
			t.Fatalf("got\n%s\nwant converged before the wait", d)
		}
		f.queue.Add(cache.MetaObjectToName(app))
		time.Sleep(time.Minute)

		if d := getJSON[pageData](t, f.handler, "/debug/pipeline").Objects[0]; !strings.Contains(d.Why, "has waited for a worker") {
			t.Errorf("got\n%s\nwant the wait", d)
		}
	})
}

// runWorkers runs the workers until the test ends. Each reconcile succeeds after the given duration.
func (f *fixture) runWorkers(t *testing.T, takes time.Duration) {
	reconcile := func(context.Context, cache.ObjectName) (controller.Result, error) {
		select {
		case <-time.After(takes):
		case <-t.Context().Done():
		}
		return controller.Result{}, nil
	}
	var running sync.WaitGroup
	running.Go(func() {
		if err := f.queue.Run(t.Context(), reconcile); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
}
