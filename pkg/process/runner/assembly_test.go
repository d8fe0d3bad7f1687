package runner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process/election"
)

// assembly holds the steps that assemble a process with one controller. They are correct until a test replaces one of them.
type assembly struct {
	t      *testing.T
	server *testapi.Server // has the WebApp prod/web
	config *rest.Config
	leader *election.Election

	factoryOptions shared.FactoryOptions
	controller     Controller
	queue          *controller.Queue
	reconciles     atomic.Int32

	// These contexts are passed to Factory.NewScope, Factory.Start and Runner.Run.
	scopeCtx, factoryCtx, runCtx context.Context

	setUp        func(*shared.Informer[*v1alpha1.WebApp])
	startFactory func(*shared.Factory)
	run          func(*Runner)
}

func newAssembly(t *testing.T) *assembly {
	a := &assembly{
		t:          t,
		server:     testapi.NewServer(),
		scopeCtx:   t.Context(),
		factoryCtx: t.Context(),
		runCtx:     t.Context(),
	}
	a.server.Put(t, "webapps", webApp("prod", "web"))
	a.config, a.queue = testapi.Config(a.server), a.newQueue()
	var err error
	a.leader, err = election.New(a.config, election.Options{Lease: cache.NewObjectName("system", "test")})
	must(t, err)
	a.factoryOptions = shared.FactoryOptions{Leader: a.leader}
	a.controller = Controller{Reconcile: counting(&a.reconciles)}

	a.setUp = func(apps *shared.Informer[*v1alpha1.WebApp]) { apps.AddEventHandler(a.queue.EnqueueSelf()) }
	a.startFactory = func(f *shared.Factory) { f.Start(a.factoryCtx) }
	a.run = func(r *Runner) {
		testapi.Start(a.runCtx, t, func(ctx context.Context) error { return a.leader.Run(ctx, r.Run) })
	}
	return a
}

func (a *assembly) newQueue() *controller.Queue {
	queue := controller.NewQueue("webapp", controller.Options{})
	a.t.Cleanup(queue.ShutDown)
	return queue
}

// runAtOnce calls Run without waiting for the election.
func (a *assembly) runAtOnce(r *Runner) { testapi.Start(a.runCtx, a.t, r.Run) }

// endingSoon returns a context that is canceled after the process has become ready.
func (a *assembly) endingSoon() context.Context {
	ctx, cancel := context.WithTimeout(a.t.Context(), 5*time.Second)
	a.t.Cleanup(cancel)
	return ctx
}

// start takes all steps, and lets the process run for 10 seconds. It returns the result of New.
func (a *assembly) start() (*Runner, error) {
	factory := shared.NewFactory(a.config, a.factoryOptions)
	scope := factory.NewScope(a.scopeCtx)
	apps := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
	a.setUp(apps)
	a.controller.Primary = apps
	r, err := New(scope, a.queue, a.controller, Options{})
	if err != nil {
		return nil, err
	}
	a.t.Cleanup(a.leader.Start(a.t.Context()))
	a.startFactory(factory)
	a.run(r)
	testapi.Advance(10 * time.Second)
	return r, nil
}

func TestEachMistakeInTheAssemblyIsNamed(t *testing.T) {
	const (
		stopped    = "call Factory.NewScope and Factory.Start with a context that outlasts the Runner"
		noHandlers = "call AddEventHandler on the primary informer, with EnqueueSelf of the Runner's queue"
	)
	for _, test := range []struct {
		name                   string
		mistake                func(*assembly)
		wantNew, wantReadiness string
	}{
		{
			name:          "Factory.Start is not called",
			mistake:       func(a *assembly) { a.startFactory = func(*shared.Factory) {} },
			wantReadiness: "the informers have not started: call Factory.Start",
		},
		{
			name:          "the context of the Factory ends",
			mistake:       func(a *assembly) { a.factoryCtx = a.endingSoon() },
			wantReadiness: stopped,
		},
		{
			name:          "the context of the scope ends",
			mistake:       func(a *assembly) { a.scopeCtx = a.endingSoon() },
			wantReadiness: stopped,
		},
		{
			name: "the context of the scope ends while a handler hangs",
			mistake: func(a *assembly) {
				a.scopeCtx = a.endingSoon()
				a.setUp = func(apps *shared.Informer[*v1alpha1.WebApp]) {
					apps.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(any) { <-a.t.Context().Done() }})
				}
			},
			wantReadiness: stopped,
		},
		{
			name: "the context of the scope has ended before Factory.Start",
			mistake: func(a *assembly) {
				a.scopeCtx = a.endingSoon()
				a.startFactory = func(f *shared.Factory) {
					testapi.Advance(time.Minute)
					f.Start(a.factoryCtx)
				}
			},
			wantReadiness: stopped,
		},
		{
			name: "the context of the scope ends, but another scope keeps its informer running",
			mistake: func(a *assembly) {
				a.scopeCtx = a.endingSoon()
				a.startFactory = func(f *shared.Factory) {
					shared.Namespaced[*v1alpha1.WebApp](f.NewScope(a.t.Context()), webApps, shared.Options{})
					f.Start(a.factoryCtx)
				}
			},
			wantReadiness: stopped,
		},
		{
			name:          "no elector uses the Fence of the Factory",
			mistake:       func(a *assembly) { a.factoryOptions.Leader = election.NewFence(nil, renewDeadline) },
			wantReadiness: "pass a Fence to the LeaderElector as its Lock",
		},
		{
			name:          "the leader does not call Run",
			mistake:       func(a *assembly) { a.run = func(*Runner) {} },
			wantReadiness: "the controller does not run: call Runner.Run after the election",
		},
		{
			name: "a standby calls Run",
			mistake: func(a *assembly) {
				testapi.HoldLease(a.t, a.server)
				a.run = a.runAtOnce
			},
			wantReadiness: "call Runner.Run only after the election",
		},
		{
			name:          "the context of Run ends",
			mistake:       func(a *assembly) { a.runCtx = a.endingSoon() },
			wantReadiness: "the context of Runner.Run has ended: context deadline exceeded",
		},
		{
			name:          "the queue is shut down",
			mistake:       func(a *assembly) { time.AfterFunc(5*time.Second, a.queue.ShutDown) },
			wantReadiness: "its queue was shut down",
		},
		{
			name: "two Runners have the same queue",
			mistake: func(a *assembly) {
				a.run = func(r *Runner) {
					first, err := New(r.scope, a.queue, a.controller, Options{})
					must(a.t, err)
					a.runAtOnce(first)
					a.runAtOnce(r)
				}
			},
			wantReadiness: "call NewQueue once for each controller",
		},
		{
			name:          "there is no event handler",
			mistake:       func(a *assembly) { a.setUp = func(*shared.Informer[*v1alpha1.WebApp]) {} },
			wantReadiness: noHandlers,
		},
		{
			name: "the event handler fills another queue",
			mistake: func(a *assembly) {
				a.setUp = func(apps *shared.Informer[*v1alpha1.WebApp]) { apps.AddEventHandler(a.newQueue().EnqueueSelf()) }
			},
			wantReadiness: noHandlers,
		},
		{
			name:    "a pausable controller has no recorder",
			mistake: func(a *assembly) { a.controller.Pausable = true },
			wantNew: "set Options.Events",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAssembly(t)
				test.mistake(a)

				r, err := a.start()

				if testapi.CheckError(t, "New", err, test.wantNew); err == nil {
					testapi.CheckError(t, "CheckReadiness", r.CheckReadiness(), test.wantReadiness)
				}
			})
		})
	}
}

func TestCorrectAssemblyIsReady(t *testing.T) {
	for _, test := range []struct {
		name           string
		prepare        func(*assembly)
		wantReconciles int32
	}{
		{"a leader", func(*assembly) {}, 1},
		{"a standby", func(a *assembly) { testapi.HoldLease(a.t, a.server) }, 0},
		{"an empty cluster", func(a *assembly) { a.server.Delete("webapps", "prod", "web") }, 0},
		{"no Leader", func(a *assembly) {
			testapi.HoldLease(a.t, a.server)
			a.factoryOptions.Leader, a.run = nil, a.runAtOnce
		}, 1},
		{"the first reconcile is still running", func(a *assembly) {
			a.controller.Reconcile = func(context.Context, cache.ObjectName) (controller.Result, error) {
				a.reconciles.Add(1)
				<-a.t.Context().Done()
				return controller.Result{}, nil
			}
		}, 1},
		{"the event handler is on an informer of a second standby Factory", func(a *assembly) {
			eastServer := testapi.NewServer()
			eastServer.Put(a.t, "configmaps", testapi.ConfigMap("prod", "web"))
			east := shared.NewFactory(testapi.Config(eastServer), shared.FactoryOptions{
				Cluster: "east",
				Leader:  a.leader,
			})
			east.Start(a.t.Context())
			a.setUp = func(apps *shared.Informer[*v1alpha1.WebApp]) {
				inEast := shared.Namespaced[*corev1.ConfigMap](apps.Scope().In(east), configMaps, shared.Options{})
				inEast.AddEventHandler(a.queue.EnqueueSelf())
			}
		}, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAssembly(t)
				test.prepare(a)

				r, err := a.start()

				must(t, err)
				testapi.CheckError(t, "CheckReadiness", r.CheckReadiness(), "")
				if got := a.reconciles.Load(); got != test.wantReconciles {
					t.Errorf("got %d reconciles, want %d", got, test.wantReconciles)
				}
			})
		})
	}
}

func TestReadinessFollowsTheScopeOfThePrimaryInformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAssembly(t)
		factory := shared.NewFactory(a.config, shared.FactoryOptions{})
		apps := shared.Namespaced[*v1alpha1.WebApp](factory.NewScope(a.endingSoon()), webApps, shared.Options{})
		a.setUp(apps)
		a.controller.Primary = apps
		r, err := New(factory.NewScope(t.Context()), a.queue, a.controller, Options{})
		must(t, err)
		a.startFactory(factory)
		a.runAtOnce(r)
		testapi.CheckError(t, "CheckReadiness", r.CheckReadiness(), "")

		testapi.Advance(10 * time.Second)

		testapi.CheckError(t, "CheckReadiness, after the end of that scope", r.CheckReadiness(), "the informers have stopped")
	})
}

// The probe arrives after the election, but before the call to Run. The confirmation of the cache never ends.
func TestProbeAtTheMomentOfTheElectionPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAssembly(t)
		release := testapi.HoldLease(t, a.server)
		probed := make(chan error, 1)
		a.run = func(r *Runner) {
			testapi.Start(t.Context(), t, func(ctx context.Context) error {
				probe := func(context.Context) error { probed <- r.CheckReadiness(); return nil }
				return a.leader.Run(ctx, probe, func(ctx context.Context) error {
					time.Sleep(100 * time.Millisecond)
					return r.Run(ctx)
				})
			})
		}
		r, err := a.start()
		must(t, err)
		testapi.CheckError(t, "the probe of the standby", r.CheckReadiness(), "")
		a.server.Hang(func(r testapi.Request) bool { return r.Resource == "webapps" })

		release()

		testapi.CheckError(t, "the probe at the election", <-probed, "")
	})
}

func TestEveryClientOfAFactoryIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAssembly(t)
		release := testapi.HoldLease(t, a.server)
		config := shared.NewFactory(a.config, a.factoryOptions).ClientConfig()
		defer a.leader.Start(t.Context())()

		testapi.CheckError(t, "the write of a standby", testapi.Write(t.Context(), config, "first"), notLeader)
		testapi.CheckError(t, "a write with the caller's own config", testapi.Write(t.Context(), a.config, "second"), "")
		release()
		testapi.Advance(maxAcquireInterval)
		testapi.CheckError(t, "the write of the leader", testapi.Write(t.Context(), config, "third"), "")
	})
}

func TestRunnerThatStopsEndsTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := startReplica(t, server)

		r.runners[0].queue.ShutDown()
		testapi.Advance(time.Second)

		testapi.CheckError(t, "Run", r.Result(), "controller webapp: its queue was shut down")
		if got := testapi.LeaseHolder(server); got != "" {
			t.Errorf("got the holder %q, want a released Lease", got)
		}
	})
}
