package main

import (
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"

	api "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// Each scene in this file runs the same controller twice: with client-go alone, and with a part of
// Steadwatch.

// pair holds the two controllers of such a scene.
type pair struct{ alone, ours *pipeline }

func (r *recorder) newPair() pair { return pair{r.newPipeline("web"), r.newPipeline("web")} }

func (both pair) each(action func(*pipeline)) {
	action(both.alone)
	action(both.ours)
}

func (p *pipeline) useOurListerWatcher(idleTimeout time.Duration) *informer.ListerWatcher {
	options := informer.ListerWatcherOptions{Namespace: p.namespace, IdleTimeout: idleTimeout}
	source := must(informer.NewListerWatcher[*api.Foo](p.config(), fooResource, options))
	p.source = source
	return source
}

// freezeWatches holds back the events of the watches that rule selects, until lift is called.
func (p *pipeline) freezeWatches(rule faultproxy.Rule) (lift func()) {
	p.isWatchBroken = true
	rule.Match = faultproxy.IsWatch
	rule.Freeze = true
	return p.proxy.Add(rule)
}

// waitForEvents waits until a watch works again.
func (p *pipeline) waitForEvents() {
	waitUntil("an event has arrived", func() bool { return len(p.current().Events) > 0 })
	p.isWatchBroken = false
}

var undecodableScript = script{scene{
	ID: "undecodable", Title: "An undecodable object",
	Note: "The CRD of this scene does not validate spec.replicas, like a CRD from before the field was an integer.",
	Pipelines: []heading{
		{"client-go alone", "cache.NewListWatchFromClient"},
		{"With Steadwatch's ListerWatcher", "informer.NewListerWatcher"},
	},
}, undecodable}

func undecodable(r *recorder) {
	both := r.newPair()
	source := both.ours.useOurListerWatcher(0)
	both.each((*pipeline).startConverged)
	r.step("Two copies of the controller run side by side, and they differ only in the ListerWatcher, " +
		"which sends the requests and decodes the responses.")
	both.each(func(p *pipeline) { p.create("bad", "many") })
	both.alone.isWatchBroken = true
	both.alone.waitForWatchStatus("the list has failed")
	both.alone.reportReflector("cannot decode the event, and relists")
	waitUntil("the Foo is reported", func() bool { return len(source.Undecodable()) > 0 })
	for _, err := range source.Undecodable() {
		both.ours.reportReflector("continues, and its ListerWatcher reports: " + err.Error())
	}
	r.step("Someone stores a Foo whose spec.replicas is a string, which does not fit the integer of the Go type.")
	r.ask("A user will now change web, which is valid. Does that change reach the cache of client-go alone?", "No", "Yes", "No")
	both.each(func(p *pipeline) { p.scale("web", 2) })
	lists := both.alone.current().Lists
	waitUntil("client-go has relisted", func() bool { return both.alone.current().Lists > lists })
	both.alone.reportReflector("relists, and fails again")
	both.ours.deliver()
	r.step("client-go's typed client decodes a list as a whole, so every list fails and no watch follows, " +
		"while Steadwatch skips only the bad object.")
	both.ours.settle()
	r.step("With client-go alone, one object has stopped all Foos, and after a restart the cache would never sync, " +
		"so no worker would even start.")
	both.each(func(p *pipeline) { p.scale("bad", 1) })
	both.alone.applyList()
	both.alone.isWatchBroken = false
	both.each((*pipeline).settle)
	r.step("Only when someone finds and repairs the bad object does client-go's list succeed again.")
}

var silentWatchScript = script{scene{
	ID: "silent", Title: "A silent watch",
	Note: "The waits are shortened: the idle timeout from 65 s to 15 s, the canary's interval from 1 minute to 2 s, " +
		"and its limit from 5 minutes to 60 s.",
	Pipelines: []heading{
		{"client-go alone", "cache.NewListWatchFromClient, and a /healthz that only says ok"},
		{"With Steadwatch's ListerWatcher and canary", "informer.NewListerWatcher and canary.Canary"},
	},
}, silentWatch}

func silentWatch(r *recorder) {
	both := r.newPair()
	both.alone.healthz = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) })
	both.ours.useOurListerWatcher(15 * time.Second)
	var hasMissed atomic.Bool
	watches := &canary.Canary{
		Leases: coordinationclient.NewForConfigOrDie(both.ours.config()).Leases(both.ours.namespace), Name: "canary",
		Interval: 2 * time.Second, UnhealthyAfter: time.Minute, OnMissed: func() { hasMissed.Store(true) },
	}
	both.ours.healthz = canary.Healthz(canary.Check{Name: "watches", Check: watches.Check})
	go func() { utilruntime.Must(watches.Run(r.ctx)) }()
	waitUntil("the canary works", func() bool { return !watches.LastObserved().IsZero() })
	both.each((*pipeline).startConverged)
	both.ours.report(call{Caller: "The canary", Part: "healthz", Result: "writes its Lease, and a watch delivers the write"})
	r.step("Both controllers are healthy, and Steadwatch's canary regularly writes a Lease to see that a watch delivers the write.")

	both.each(func(p *pipeline) {
		p.freezeWatches(faultproxy.Rule{URL: "/foos", OpenWatchesOnly: true})
		p.scale("web", 2)
	})
	r.step("A proxy keeps the watch of Foos open but forwards nothing, not even its end, and a user changes web. " +
		"client-go's HTTP/2 pings find only a dead connection, and this one is alive.")
	r.ask("The watch stays silent. What does client-go's Reflector do?",
		"It keeps waiting", "It logs an error", "It relists", "It keeps waiting")
	both.ours.waitForEvents()
	both.ours.reportReflector("opens a new watch, and receives the missed event")
	r.step("client-go keeps waiting, but Steadwatch replaces a watch that has delivered nothing, " +
		"not even the usual bookmark, for 65 seconds.")
	both.ours.settle()
	r.step("One controller has converged, and the other is stale without any error.")

	hasMissed.Store(false)
	both.each(func(p *pipeline) {
		p.freezeWatches(faultproxy.Rule{})
		p.scale("web", 3)
	})
	waitUntil("the canary has missed a write", hasMissed.Load)
	both.ours.report(call{Caller: "The canary", Part: "healthz", Result: "writes its Lease, but no watch delivers the write"})
	r.step("Now the proxy silences all watches, including new ones, and the canary notices that its own write does not come back.")
	both.ours.applyList()
	both.ours.settle()
	r.step("After three failed watches, Steadwatch falls back to relists, so the change is reconciled, " +
		"although the cache is stale between relists.")
	r.ask("The watches stay silent. Which /healthz will fail?",
		"Only the one with the canary", "Both", "Neither", "Only the one with the canary")
	waitUntil("/healthz fails", func() bool { return !strings.HasPrefix(both.ours.probe(), "200") })
	both.ours.report(call{Caller: "The canary", Part: "healthz", Result: "fails the liveness probe"})
	r.step("Lists do not prove that watches work, so the canary fails /healthz and gets its pod restarted, " +
		"while a constant “ok” hides the fault.")
}

var longBackoffScript = script{scene{
	ID: "long-backoff", Title: "A long backoff", Note: simulatedOutage,
	Pipelines: []heading{
		{"client-go's default", "workqueue.DefaultTypedControllerRateLimiter"},
		{"With Steadwatch's rate limiter", "controller.NewCappedRateLimiter"},
	},
}, longBackoff}

// retryUntil runs the retries of web until the simulated clock shows the given time.
func (p *pipeline) retryUntil(sinceStart time.Duration) {
	remaining := func() time.Duration { return sinceStart - p.queue.clock.Since(time.Time{}) }
	for p.queue.remainingDelay(p.namespace+"/web") <= remaining() {
		p.endDelay("web")
		p.worker1.finish()
	}
	waitUntil("the workqueue has set its timer", p.queue.clock.HasWaiters)
	p.queue.clock.Step(remaining())
}

func longBackoff(r *recorder) {
	const outage = 30 * time.Minute
	both := r.newPair()
	both.ours.rateLimiter = controller.NewCappedRateLimiter[string](controller.DefaultBaseDelay, controller.DefaultMaxDelay)
	both.each((*pipeline).startConverged)
	liftAlone := both.alone.failWrites()
	liftOurs := both.ours.failWrites()
	both.each(func(p *pipeline) {
		p.scale("web", 2)
		p.deliver()
		p.worker1.run("Get", "read", "write", "AddRateLimited")
	})
	r.step("An outage begins in which every write fails, and both rate limiters start with a short delay.")
	both.each(func(p *pipeline) {
		p.worker1.run("Done")
		p.retryUntil(time.Minute)
	})
	r.step("After one minute, both have doubled their delays many times, but both still wait for less than a minute.")
	r.ask("The outage will end after 30 minutes. How long does client-go's default then wait for its next retry?", "More than 8 minutes",
		"Less than a second", "About 30 seconds", "More than 8 minutes")
	both.each(func(p *pipeline) { p.retryUntil(outage) })
	liftAlone()
	liftOurs()
	r.step("The outage ends halfway through client-go's delay of 1000 seconds, " +
		"while Steadwatch waits at most 30 seconds, at the cost of more retries.")
	both.ours.endDelay("web")
	both.ours.settle()
	both.alone.retryUntil(outage + controller.DefaultMaxDelay)
	r.step("30 seconds later, one controller has converged, and the other seems dead, because no event tells it that the outage is over.")
	both.alone.endDelay("web")
	both.alone.settle()
	r.step("client-go retries at last, although it could cap its delay too, " +
		"with NewTypedItemExponentialFailureRateLimiter in place of the default.")
}
