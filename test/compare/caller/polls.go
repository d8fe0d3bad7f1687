package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/transport"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// A phase lasts for a number of checks instead of a time, so that a slow machine does no more work.
const (
	healthyPolls = 20
	// An outage lasts for 1 to longestOutage checks. The limit of CheckFailed passes after
	// checksWithinLimit of them.
	longestOutage     = 30
	checksWithinLimit = 10

	maxOutageRequests = 3
	// maxOvertakers is how many reconciles may start while an edit waits, whatever the backlog is.
	maxOvertakers = 50
)

// script says how the checks of one Database go in the current phase. The checks first fail, and
// then succeed.
type script struct {
	failures, successes int
	checks              int // so far
	requests            atomic.Int64
}

type scriptKey struct{}

// poller is a controller that polls an external system for each Database.
type poller struct {
	queue    *controller.Queue
	informer *shared.Informer[*Database]
	client   func(namespace string) *gentype.Client[*Database]

	scripts    map[cache.ObjectName]*script // for all Databases except the edited Database
	unfinished sync.WaitGroup               // counts the scripts

	started, startedBeforeEdit atomic.Int64 // numbers of reconciles
	overtakers                 chan int64   // for each edit, the reconciles that started while it waited
}

// callPolls measures a controller with size polled objects in one namespace, and one edited object
// in another. One call covers all objects. It panics if a count exceeds its bound.
func callPolls(random *rand.Rand, size, rounds int) {
	config, polled := connect()
	_, healthy := connect()
	user := databaseClient(config)
	create := func(key cache.ObjectName) {
		must(user(key.Namespace).Create(ctx, &Database{ObjectMeta: metav1.ObjectMeta{Name: key.Name}}, metav1.CreateOptions{}))
	}
	p := &poller{scripts: map[cache.ObjectName]*script{}, overtakers: make(chan int64, 1)}
	keys := make([]cache.ObjectName, size)
	for n := range keys {
		keys[n] = cache.NewObjectName(polled, fmt.Sprint("db-", n))
		p.scripts[keys[n]] = &script{successes: 1}
	}
	workqueue.ParallelizeUntil(ctx, 8, size, func(n int) { create(keys[n]) })
	create(cache.NewObjectName(healthy, "edited"))

	config.Wrap(transport.Wrappers(controller.RecordWrites, countRequests))
	p.unfinished.Add(size)
	p.start(shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{polled, healthy}}))
	p.unfinished.Wait()

	edits := 0
	editBesideBacklog := func() (worst int64) {
		for range 5 {
			edits++
			patch := fmt.Appendf(nil, `{"spec": {"size": %d}}`, edits)
			must(user(healthy).Patch(ctx, "edited", types.MergePatchType, patch, metav1.PatchOptions{}))
			worst = max(worst, <-p.overtakers)
		}
		if backlog := p.queue.Len(); backlog < size/2 {
			log.Panicf("only %d keys were queued after the edits, want at least %d", backlog, size/2)
		}
		return worst
	}
	for range rounds {
		measure("20 healthy polls", 1, func(int) { p.play(keys, func() (int, int) { return 0, healthyPolls }, func() {}) })
		count("healthy polls, most requests for one object", p.mostRequests(), 0)

		var overtakers int64
		measure("an outage and its recovery", 1, func(int) {
			p.play(keys, func() (int, int) { return 1 + random.IntN(longestOutage), 1 }, func() { overtakers = editBesideBacklog() })
		})
		count("an outage, most requests for one object", p.mostRequests(), maxOutageRequests)
		count("an outage, most reconciles ahead of an edit", overtakers, maxOvertakers)
	}
}

func (p *poller) start(factory *shared.Factory) {
	p.client = databaseClient(factory.ClientConfig())
	scope := factory.NewScope(ctx)
	p.informer = shared.Namespaced[*Database](scope, databases, shared.Options{})
	p.queue = controller.NewQueue("poller", controller.Options{
		RateLimiter: controller.NewCappedRateLimiter[cache.ObjectName](time.Millisecond, 10*time.Millisecond),
	})
	// A filter runs just before its event enqueues the key.
	noteEdit := func(before, after metav1.Object) bool {
		if controller.GenerationChanged(before, after) {
			p.startedBeforeEdit.Store(p.started.Load())
		}
		return true
	}
	p.informer.AddEventHandler(p.queue.EnqueueSelf().IgnoreStatusUpdates().Filter(noteEdit))
	factory.Start(ctx)
	check(scope.WaitForCacheSync(ctx))
	go func() { check(p.queue.Run(klog.NewContext(ctx, klog.Logger{}), p.reconcile)) }()
}

// play gives each key a new script, calls meanwhile, and waits until all scripts have ended.
func (p *poller) play(keys []cache.ObjectName, next func() (failures, successes int), meanwhile func()) {
	p.unfinished.Add(len(keys))
	for _, key := range keys {
		s := p.scripts[key]
		s.failures, s.successes = next()
		s.checks = 0
		s.requests.Store(0)
	}
	for _, key := range keys {
		p.queue.Add(key)
	}
	meanwhile()
	p.unfinished.Wait()
}

func (p *poller) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	started := p.started.Add(1)
	db := must(p.informer.Get(key))
	s := p.scripts[key]
	if s == nil {
		if db.Generation > max(db.Status.ObservedGeneration, 1) {
			defer func(waited int64) { p.overtakers <- waited }(started - 1 - p.startedBeforeEdit.Load())
		}
		p.report(ctx, db, nil)
		return controller.Result{}, nil
	}

	var err error
	if s.checks++; s.checks <= s.failures {
		limit := time.Hour
		if s.checks > checksWithinLimit {
			limit = 0
		}
		err = status.CheckFailed(fmt.Errorf("check %d: %w", s.checks, errUnavailable), limit)
	}
	isReady := p.report(context.WithValue(ctx, scriptKey{}, s), db, err)
	if want := err == nil || s.checks <= checksWithinLimit; isReady != want {
		log.Fatalf("%s: after check %d, with %d failures, Ready is %t, want %t", key, s.checks, s.failures, isReady, want)
	}
	if s.checks == s.failures+s.successes {
		p.unfinished.Done()
		return controller.Result{}, nil
	}
	return controller.Result{RequeueAfter: time.Millisecond}, err
}

var errUnavailable = errors.New("503 Service Unavailable")

// report sets the status for the result of a check, and reports whether the Database is Ready.
func (p *poller) report(ctx context.Context, db *Database, checkErr error) (isReady bool) {
	state := status.Combine(status.Ready("Available", ""), checkErr)
	err := status.Update(ctx, p.client(db.Namespace), &record.FakeRecorder{}, db, func(db *Database) {
		status.Set(&db.Status.Conditions, db.Generation, state)
		isReady = meta.IsStatusConditionTrue(db.Status.Conditions, status.ConditionReady)
	})
	if err != nil {
		log.Fatal(err) // the queue would recover from a panic
	}
	return isReady
}

func (p *poller) mostRequests() (most int64) {
	for _, s := range p.scripts {
		most = max(most, s.requests.Load())
	}
	return most
}

// countRequests counts each request of a reconcile, whether it reads or writes, in its script.
func countRequests(next http.RoundTripper) http.RoundTripper { return countingTransport{next} }

type countingTransport struct{ next http.RoundTripper }

func (t countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if s, ok := r.Context().Value(scriptKey{}).(*script); ok {
		s.requests.Add(1)
	}
	return t.next.RoundTrip(r)
}
