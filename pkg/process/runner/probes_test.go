package runner

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process/election"
)

func TestReadyOnceTheCachesHaveSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))
		server.Reject(func(r testapi.Request) bool { return r.Resource == "webapps" })
		r := startReplica(t, server)

		r.CheckProbe("while the list is forbidden", "/readyz", "webapp")
		r.CheckProbe("while the list is forbidden", "/healthz", "") // a restart would not help
		r.checkReconciled("while the list is forbidden")

		server.Reject(nil)
		testapi.Advance(maxListBackoff)
		r.CheckProbe("after the list", "/readyz", "")
		r.checkReconciled("after the list", "prod/web")
	})
}

func TestForbiddenListHoldsUpOnlyItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		for _, namespace := range []string{"allowed", "forbidden", "unwatched"} {
			server.Put(t, "webapps", webApp(namespace, "web"))
		}
		server.Reject(func(r testapi.Request) bool { return r.Resource == "secrets" && r.Namespace == "forbidden" })
		r := newReplica(t, server, "--namespaces=allowed,forbidden")
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
			primary.AddEventHandler(queue.EnqueueSelf())
			shared.Namespaced[*corev1.Secret](scope, corev1.SchemeGroupVersion.WithResource("secrets"), shared.Options{})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		r.start()

		r.CheckProbe("while one list is forbidden", "/readyz", "")
		r.checkReconciled("while one list is forbidden", "allowed/web")

		server.Reject(nil)
		testapi.Advance(maxListBackoff)
		r.checkReconciled("after the list", "allowed/web", "forbidden/web")
	})
}

// embedded is a process that is assembled like examples/embedded. It has its own elector, and exits when Runner.Run returns.
type embedded struct {
	*testapi.Process
	t      *testing.T
	runner *Runner
}

// startEmbedded starts a leader with one reconcile, which ignores its context and takes the given time.
func startEmbedded(t *testing.T, server http.RoundTripper, reconcileTime time.Duration, releaseOnCancel bool) embedded {
	const renewDeadline = 10 * time.Second
	config := testapi.Config(server)
	fence := election.NewFence(&resourcelock.LeaseLock{
		LeaseMeta:  metav1.ObjectMeta{Namespace: "system", Name: "test"},
		Client:     coordinationclient.NewForConfigOrDie(config),
		LockConfig: resourcelock.ResourceLockConfig{Identity: "embedded"},
	}, renewDeadline)
	factory := shared.NewFactory(config, shared.FactoryOptions{Leader: fence})
	scope, queue := factory.NewScope(t.Context()), controller.NewQueue("webapp", controller.Options{})
	c, err := reconcileWebApps(func(context.Context, cache.ObjectName) (controller.Result, error) {
		select {
		case <-time.After(reconcileTime):
		case <-t.Context().Done():
		}
		return controller.Result{}, nil
	})(scope, queue)
	must(t, err)
	r, err := New(scope, queue, c, Options{})
	must(t, err)
	queue.Add(cache.NewObjectName("prod", "web"))

	elected := make(chan context.Context, 1)
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: fence, RenewDeadline: renewDeadline, LeaseDuration: 15 * time.Second, RetryPeriod: retryPeriod,
		ReleaseOnCancel: releaseOnCancel,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(leading context.Context) { elected <- leading },
			OnStoppedLeading: func() {},
		},
	})
	must(t, err)
	var electing sync.WaitGroup
	t.Cleanup(electing.Wait)
	return embedded{t: t, runner: r, Process: testapi.Start(t.Context(), t, func(ctx context.Context) error {
		factory.Start(t.Context())
		electing.Go(func() { elector.Run(ctx) })
		return r.Run(<-elected)
	})}
}

// checkLiveFor checks that the liveness check passes during the given time.
func (e embedded) checkLiveFor(duration time.Duration) {
	e.t.Helper()
	for start := time.Now(); time.Since(start) < duration; testapi.Advance(time.Second / 2) {
		if err := e.runner.CheckLiveness(); err != nil {
			e.t.Fatalf("after %v: got the error %q from CheckLiveness, want none", time.Since(start), err)
		}
	}
}

func TestLivenessFailsIfRunOutlastsTheLeadership(t *testing.T) {
	const formerLeader = "no longer the leader"
	testapi.RunInBubble(t, "a reconcile hangs", func(t *testing.T) {
		server := testapi.NewServer()
		e := startEmbedded(t, server, time.Hour, false)

		server.Reject(testapi.IsForLeases)
		testapi.Advance(20 * time.Second)
		server.Reject(nil)
		testapi.Advance(25 * time.Second)

		testapi.CheckError(t, "CheckLiveness", e.runner.CheckLiveness(), formerLeader)

		testapi.Advance(time.Hour)
		testapi.CheckError(t, "Run, after the reconcile", e.Result(), "")
		testapi.CheckError(t, "CheckLiveness, after Run has returned", e.runner.CheckLiveness(), "")
	})
	// The elector never cancels the context of Run while a credential plugin hangs.
	testapi.RunInBubble(t, "the elector hangs", func(t *testing.T) {
		server := testapi.NewServer()
		var hangs atomic.Bool
		e := startEmbedded(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if hangs.Load() {
				<-t.Context().Done()
			}
			return server.RoundTrip(r)
		}), 0, false)

		hangs.Store(true)
		testapi.Advance(45 * time.Second)

		testapi.CheckError(t, "CheckLiveness", e.runner.CheckLiveness(), formerLeader)
	})
}

type interruptedLeader struct {
	*election.Election
	isInterrupted atomic.Bool
}

func (l *interruptedLeader) IsLeader() bool { return !l.isInterrupted.Load() && l.Election.IsLeader() }

func TestLivenessPassesUnlessRunOutlastsTheLeadership(t *testing.T) {
	for name, releaseOnCancel := range map[string]bool{"the Lease expires": false, "the Lease is released at once": true} {
		testapi.RunInBubble(t, "in a graceful shutdown, "+name, func(t *testing.T) {
			e := startEmbedded(t, testapi.NewServer(), 30*time.Second, releaseOnCancel)
			e.Cancel()
			e.checkLiveFor(28 * time.Second)
			testapi.CheckError(t, "Run, during the reconcile", e.Result(), testapi.ErrRunning.Error())
			e.checkLiveFor(time.Minute)
			testapi.CheckError(t, "Run, after the reconcile", e.Result(), "")
		})
	}
	testapi.RunInBubble(t, "a renewal is late", func(t *testing.T) {
		server := testapi.NewServer()
		e := startEmbedded(t, server, time.Hour, false)
		server.Reject(testapi.IsForLeases)
		e.checkLiveFor(6 * time.Second)
		server.Reject(nil)
		e.checkLiveFor(2 * time.Minute)
	})
	testapi.RunInBubble(t, "a late renewal interrupts the leadership", func(t *testing.T) {
		a := newAssembly(t)
		leader := &interruptedLeader{Election: a.leader}
		a.factoryOptions.Leader = leader
		r, err := a.start()
		must(t, err)
		leader.isInterrupted.Store(true)
		testapi.Advance(2 * time.Second)
		leader.isInterrupted.Store(false)
		embedded{t: t, runner: r}.checkLiveFor(2 * time.Minute)
	})
	testapi.RunInBubble(t, "the Lease is lost, and Run returns", func(t *testing.T) {
		server := testapi.NewServer()
		e := startEmbedded(t, server, 0, false)
		server.Reject(testapi.IsForLeases)
		e.checkLiveFor(2 * time.Minute)
		testapi.CheckError(t, "Run", e.Result(), "")
	})
}
