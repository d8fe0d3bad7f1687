package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	api "example.com/platform/apis/example/v1"
	client "example.com/platform/generated/clientset/versioned/typed/example/v1"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// timeout limits each wait. It only ends a scene that would otherwise hang.
const timeout = 3 * time.Minute

var fooResource = api.SchemeGroupVersion.WithResource("foos")

// pipeline is one controller of a scene, in a namespace of its own and behind a proxy that can
// inject faults.
type pipeline struct {
	ctx       context.Context
	namespace string
	proxy     *faultproxy.Proxy
	user      dynamic.ResourceInterface // bypasses the proxy

	// A scene can replace the following parts before it calls start.
	source       cache.ListerWatcherWithContext
	rateLimiter  workqueue.TypedRateLimiter[string]
	resyncPeriod time.Duration
	healthz      http.Handler // nil if the scene does not show it

	// isWatchBroken tells the actions not to wait for the event of a write.
	isWatchBroken bool

	store cache.Indexer

	// The start method sets the following fields.
	reflector, resyncTimer, informer, worker1, worker2 *goroutine
	fifoLength                                         fifoLength
	queue                                              *observedWorkqueue

	// callback is the latest call of the event handler. Only the informer's goroutine uses it.
	callback object

	mu        sync.Mutex
	state     state
	allPopped []object
}

// newPipeline adds a controller to the scene, with client-go's own parts. The given Foos exist, and
// their status is up to date. The controller does not run yet.
func (r *recorder) newPipeline(foos ...string) *pipeline {
	p := &pipeline{ctx: r.ctx, namespace: []string{"lab", "lab2"}[len(r.pipelines)], proxy: must(faultproxy.Start(r.control.Config()))}
	r.pipelines = append(r.pipelines, p)
	context.AfterFunc(p.ctx, p.proxy.Close)
	p.source = cache.NewListWatchFromClient(client.NewForConfigOrDie(p.config()).RESTClient(), "foos", p.namespace, fields.Everything())
	p.rateLimiter = workqueue.DefaultTypedControllerRateLimiter[string]()
	p.store = cache.NewIndexer(cache.DeletionHandlingMetaNamespaceKeyFunc, nil)

	check(r.control.Apply(p.ctx, fmt.Appendf(nil, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", p.namespace)))
	p.user = dynamic.NewForConfigOrDie(r.control.Config()).Resource(fooResource).Namespace(p.namespace)
	check(p.user.DeleteCollection(p.ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	for _, name := range foos {
		p.create(name, 1)
		status := []byte(`{"status": {"availableReplicas": 1}}`)
		must(p.user.Patch(p.ctx, name, types.MergePatchType, status, metav1.PatchOptions{}, "status"))
	}
	p.state.Call = call{}
	return p
}

// config returns a client config for the proxy, without a rate limit.
func (p *pipeline) config() *rest.Config {
	config := p.proxy.Config()
	config.QPS = -1
	return config
}

// start starts the controller's goroutines. Each of them stops before its first call.
func (p *pipeline) start() {
	// client-go reports the length only for a FIFO that has a unique name.
	name := must(cache.NewInformerName(string(uuid.NewUUID())))
	fifo := cache.NewRealFIFOWithOptions(cache.RealFIFOOptions{
		KnownObjects: p.store, Identifier: name.WithResource(fooResource), MetricsProvider: &p.fifoLength,
	})
	p.queue = newObservedWorkqueue(p.rateLimiter)
	context.AfterFunc(p.ctx, func() { fifo.Close(); p.queue.ShutDown() })

	source := recordedSource{p.source, p}
	foos := client.NewForConfigOrDie(p.config()).Foos(p.namespace)
	requests := &cache.ListWatch{ListWithContextFunc: source.ListWithContext, WatchFuncWithContext: source.WatchWithContext}
	controllerFor := func(g *goroutine) *fooController {
		c := &fooController{
			source:  listThenWatch{requests},
			fifo:    recordedFIFO{fifo, g},
			indexer: recordedStore{p.store, g},
			queue:   recordedQueue{p.queue, g},
			foos:    recordedClient{foos, g},
		}
		c.handler = recordedHandler{c.newHandler(), p}
		return c
	}
	newGoroutine := func(name string, worker *workerState) *goroutine {
		return &goroutine{name: name, p: p, worker: worker, starting: make(chan string), finished: make(chan call, 1)}
	}
	p.reflector = newGoroutine("The Reflector", nil)
	p.resyncTimer = newGoroutine("The Reflector", nil)
	p.informer = newGoroutine("The informer", nil)
	p.worker1 = newGoroutine("Worker 1", &p.state.Workers[0])
	p.worker2 = newGoroutine("Worker 2", &p.state.Workers[1])
	go controllerFor(p.reflector).runReflector(p.ctx, p.resyncPeriod)
	go controllerFor(p.informer).processDeltas()
	go controllerFor(p.worker1).runWorker(p.ctx)
	go controllerFor(p.worker2).runWorker(p.ctx)
}

// startConverged starts the controller, and runs it until it is idle.
func (p *pipeline) startConverged() {
	p.start()
	p.applyList()
	p.settle()
	p.update(func(s *state) {
		s.Call = call{}
		s.Handled = nil
	})
}

func (p *pipeline) update(change func(*state)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.state)
}

func (p *pipeline) current() (s state) {
	p.update(func(current *state) { s = *current })
	return s
}

// snapshot returns the state for one step, and starts the next step.
func (p *pipeline) snapshot() (s state) {
	p.update(func(current *state) {
		s = *current
		current.Call = call{}
		current.Handled = nil
		s.Events = slices.Clone(s.Events)
		s.fifoStart = len(p.allPopped)
		s.fifoEnd = len(p.allPopped) + int(p.fifoLength.Load())
	})
	for _, foo := range must(p.user.List(p.ctx, metav1.ListOptions{})).Items {
		spec, _, _ := unstructured.NestedFieldNoCopy(foo.Object, "spec", "replicas")
		status, _, _ := unstructured.NestedInt64(foo.Object, "status", "availableReplicas")
		s.APIServer = append(s.APIServer, object{
			Name: foo.GetName(), Spec: string(must(json.Marshal(spec))), Status: fmt.Sprint(status), Version: foo.GetResourceVersion(),
		})
	}
	for _, foo := range p.store.List() {
		s.Store = append(s.Store, describe("", foo))
	}
	slices.SortFunc(s.Store, func(a, b object) int { return cmp.Compare(a.Name, b.Name) })
	if p.queue != nil {
		s.Workqueue = p.queue.snapshot()
	}
	if p.healthz != nil {
		s.Healthz = p.probe()
	}
	return s
}

// probe returns the status and the body of the response of /healthz.
func (p *pipeline) probe() string {
	response := httptest.NewRecorder()
	p.healthz.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/healthz", nil))
	return fmt.Sprint(response.Code, " ", strings.TrimSpace(response.Body.String()))
}

// The following methods are the actions of a user.

func (p *pipeline) create(name string, replicas any) {
	foo := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"replicas": replicas}}}
	foo.SetGroupVersionKind(api.SchemeGroupVersion.WithKind("Foo"))
	foo.SetName(name)
	must(p.user.Create(p.ctx, foo, metav1.CreateOptions{}))
	p.report(call{Caller: "A user", Part: "api", Result: "creates " + name})
}

// scale also waits until the watch has received the event.
func (p *pipeline) scale(name string, replicas int) {
	patch := fmt.Appendf(nil, `{"spec": {"replicas": %d}}`, replicas)
	p.waitForEvent(must(p.user.Patch(p.ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})).GetResourceVersion())
	p.report(call{Caller: "A user", Part: "api", Result: fmt.Sprintf("sets spec.replicas of %s to %d", name, replicas)})
}

func (p *pipeline) delete(name string) {
	check(p.user.Delete(p.ctx, name, metav1.DeleteOptions{}))
	p.report(call{Caller: "A user", Part: "api", Result: "deletes " + name})
}

func (p *pipeline) report(c call) { p.update(func(s *state) { s.Call = c }) }

// reportReflector reports something that the Reflector has done without stopping, such as a
// request.
func (p *pipeline) reportReflector(result string) {
	p.report(call{p.reflector.name, "watch", lineOf("r.RunWithContext"), result})
}

func (p *pipeline) waitForEvent(resourceVersion string) {
	if p.queue != nil && !p.isWatchBroken {
		waitUntil("the watch has received the event", func() bool {
			return slices.ContainsFunc(p.current().Events, func(o object) bool { return o.Version == resourceVersion })
		})
	}
}

func (p *pipeline) waitForWatchStatus(text string) {
	waitUntil("the watch shows "+text, func() bool { return strings.Contains(p.current().WatchStatus, text) })
}

func waitUntil(what string, isTrue func() bool) {
	condition := func(context.Context) (bool, error) { return isTrue(), nil }
	if wait.PollUntilContextTimeout(context.Background(), 2*time.Millisecond, timeout, true, condition) != nil {
		panic("timed out waiting until " + what)
	}
}

// The following methods let the controller run.

// next lets the goroutine make one call, and returns the name of that call.
func (g *goroutine) next() (method string) {
	select {
	case method = <-g.starting:
	case <-time.After(timeout):
		panic(g.name + " makes no call")
	}
	select {
	case finished := <-g.finished:
		g.p.report(finished)
	case <-time.After(timeout):
		panic(g.name + " is blocked in " + method)
	}
	return method
}

// run lets the goroutine make the given calls.
func (g *goroutine) run(methods ...string) {
	for _, want := range methods {
		if got := g.next(); got != want {
			panic(fmt.Sprintf("%s has called %s, but the scene expects %s", g.name, got, want))
		}
	}
}

// finish runs a worker until it is done with its current key, or with the next key.
func (g *goroutine) finish() {
	for g.next() != "Done" {
	}
}

// applyList lets the Reflector put its list into the FIFO, and open the next watch.
func (p *pipeline) applyList() {
	p.reflector.run("Replace")
	p.waitForWatchStatus("watching")
}

func (p *pipeline) drainFIFO() {
	for p.fifoLength.Load() > 0 {
		p.informer.run("Pop", "store", "Add")
	}
}

// deliver passes all received events through the FIFO and the store to the handler.
func (p *pipeline) deliver() {
	for len(p.current().Events) > 0 {
		p.reflector.run("event")
	}
	p.drainFIFO()
}

// settle runs the controller until it has nothing to do.
func (p *pipeline) settle() {
	for p.deliver(); p.queue.Len() > 0; p.deliver() {
		p.worker1.finish()
	}
}

// endDelay advances the simulated clock until the delayed key of a Foo is queued.
func (p *pipeline) endDelay(name string) {
	key := p.namespace + "/" + name
	delay := p.queue.remainingDelay(key)
	p.queue.endDelay(key)
	p.report(call{Caller: "The workqueue", Part: "workqueue", Result: fmt.Sprintf("adds %s after %s", key, roundDuration(delay))})
}
