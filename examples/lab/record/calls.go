package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	k8sruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	api "example.com/platform/apis/example/v1"
	client "example.com/platform/generated/clientset/versioned/typed/example/v1"
)

// goroutine is one goroutine of the controller. It gets its own wrappers of client-go's parts.
type goroutine struct {
	name   string
	p      *pipeline
	worker *workerState // nil unless the goroutine is a worker
	// Receiving from starting lets the goroutine make its next call. finished then reports the
	// call.
	starting chan string
	finished chan call
}

// breakpoint blocks until the scene lets the goroutine call method. Call finish after the method
// has returned.
func (g *goroutine) breakpoint(method, part string) (finish func(result string)) {
	select {
	case g.starting <- method:
	case <-g.p.ctx.Done():
		return func(string) {}
	}
	line := lineInController()
	return func(result string) { g.finished <- call{g.name, part, line, result} }
}

// lineInController returns the line of controller.go that the calling goroutine is running. The
// goroutines that the Reflector starts get the line that runs the Reflector.
func lineInController() int {
	for depth := 0; ; depth++ {
		_, file, line, ok := runtime.Caller(depth)
		if !ok {
			return lineOf("r.RunWithContext")
		}
		if strings.HasSuffix(file, "/record/controller.go") {
			return line
		}
	}
}

func lineOf(code string) int {
	before, _, _ := strings.Cut(controllerSource, code)
	return strings.Count(before, "\n") + 1
}

// describe converts the object of an event or a delta.
func describe[T ~string](eventType T, obj any) object {
	switch obj := obj.(type) {
	case *api.Foo:
		return object{
			Type: string(eventType), Name: obj.Name, Version: obj.ResourceVersion,
			Spec: fmt.Sprint(obj.Spec.Replicas), Status: fmt.Sprint(obj.Status.AvailableReplicas),
		}
	case cache.DeletedFinalStateUnknown:
		return describe(eventType+" (tombstone)", obj.Obj)
	}
	panic(fmt.Sprintf("unexpected %T", obj))
}

// recordedSource records the Reflector's lists and watches, and the events that it has not read
// yet.
type recordedSource struct {
	cache.ListerWatcherWithContext
	p *pipeline
}

func (s recordedSource) ListWithContext(ctx context.Context, o metav1.ListOptions) (k8sruntime.Object, error) {
	list, err := s.ListerWatcherWithContext.ListWithContext(ctx, o)
	s.p.update(func(state *state) {
		state.Lists++
		state.WatchStatus = "has listed"
		if err != nil {
			state.WatchStatus = "error: the list has failed: " + err.Error()
		}
	})
	return list, err
}

func (s recordedSource) WatchWithContext(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	events, err := s.ListerWatcherWithContext.WatchWithContext(ctx, o)
	if err != nil {
		return nil, err
	}
	s.p.update(func(state *state) {
		state.Watches++
		state.WatchStatus = "watching from rv " + o.ResourceVersion
	})

	// The buffer lets events arrive while the Reflector is stopped.
	buffer := make(chan watch.Event, 100)
	buffered := watch.NewProxyWatcher(buffer)
	go func() {
		<-buffered.StopChan()
		events.Stop()
	}()
	go func() {
		defer close(buffer)
		for e := range events.ResultChan() {
			s.p.update(func(state *state) {
				if status, isError := e.Object.(*metav1.Status); isError {
					state.WatchStatus = fmt.Sprintf("error: the watch has ended with %d %s", status.Code, status.Reason)
				} else if e.Type != watch.Bookmark {
					state.Events = append(state.Events, describe(e.Type, e.Object))
				}
			})
			buffer <- e
			// The Reflector stops the watch after an error event. client-go can then report the
			// closed response body as a second error event, which the Reflector never reads.
			if e.Type == watch.Error {
				return
			}
		}
	}()
	return buffered, nil
}

// listThenWatch turns off WatchList, because two requests are easier to follow than one.
type listThenWatch struct{ *cache.ListWatch }

func (listThenWatch) IsWatchListSemanticsUnSupported() bool { return true }

// recordedFIFO wraps the methods of the FIFO that the Reflector and the informer call.
type recordedFIFO struct {
	cache.Queue
	g *goroutine
}

func (f recordedFIFO) Add(obj any) error    { return f.appendEvent("Add", f.Queue.Add, obj) }
func (f recordedFIFO) Update(obj any) error { return f.appendEvent("Update", f.Queue.Update, obj) }
func (f recordedFIFO) Delete(obj any) error { return f.appendEvent("Delete", f.Queue.Delete, obj) }

func (f recordedFIFO) appendEvent(name string, method func(any) error, obj any) error {
	finish := f.g.breakpoint("event", "fifo")
	defer finish(fmt.Sprintf("calls fifo.%s(%s)", name, obj.(*api.Foo).Name))
	f.g.p.update(func(state *state) { state.Events = state.Events[1:] })
	return method(obj)
}

func (f recordedFIFO) Replace(list []any, resourceVersion string) error {
	finish := f.g.breakpoint("Replace", "fifo")
	defer finish("calls fifo.Replace(the list at rv " + resourceVersion + ")")
	return f.Queue.Replace(list, resourceVersion)
}

func (f recordedFIFO) Resync() error {
	finish := f.g.p.resyncTimer.breakpoint("Resync", "fifo")
	defer finish("calls fifo.Resync()")
	return f.Queue.Resync()
}

func (f recordedFIFO) Pop(process cache.PopProcessFunc) (any, error) {
	finish := f.g.breakpoint("Pop", "fifo")
	return f.Queue.Pop(func(deltas any, isInInitialList bool) error {
		delta := deltas.(cache.Deltas).Newest()
		popped := describe(delta.Type, delta.Object)
		f.g.p.update(func(state *state) {
			state.Popped = []object{popped}
			f.g.p.allPopped = append(f.g.p.allPopped, popped)
		})
		finish("pops " + popped.Type + " " + popped.Name)
		return process(deltas, isInInitialList)
	})
}

// fifoLength receives the length of a RealFIFO, which client-go exposes as a metric.
type fifoLength struct{ atomic.Int32 }

func (l *fifoLength) Set(length float64) { l.Store(int32(length)) }
func (l *fifoLength) Observe(float64)    {}

func (l *fifoLength) NewQueuedItemMetric(cache.InformerNameAndResource) cache.GaugeMetric { return l }

func (l *fifoLength) NewProcessingLatencyMetric(cache.InformerNameAndResource) cache.HistogramMetric {
	return l
}

func (l *fifoLength) NewStoreResourceVersionMetric(cache.InformerNameAndResource) cache.GaugeMetric {
	return &fifoLength{}
}

// recordedStore wraps the methods of the store that the informer and the lister call.
type recordedStore struct {
	cache.Indexer
	g *goroutine
}

// Add is the same as Update in client-go's store.
func (s recordedStore) Add(obj any) error { return s.Update(obj) }

func (s recordedStore) Update(obj any) error {
	finish := s.g.breakpoint("store", "store")
	defer finish("stores " + describe("", obj).Name)
	return s.Indexer.Update(obj)
}

func (s recordedStore) Delete(obj any) error {
	finish := s.g.breakpoint("store", "store")
	defer finish("removes " + describe("", obj).Name)
	return s.Indexer.Delete(obj)
}

func (s recordedStore) GetByKey(key string) (any, bool, error) {
	finish := s.g.breakpoint("read", "workers")
	item, exists, err := s.Indexer.GetByKey(key)
	if exists {
		s.g.p.update(func(*state) { s.g.worker.Read = []object{describe("", item)} })
		finish("reads " + key + " from the cache")
	} else {
		s.g.p.update(func(*state) { s.g.worker.Error = "NotFound" })
		finish("does not find " + key + " in the cache")
	}
	return item, exists, err
}

// recordedHandler notes which callback of the event handler the informer calls.
type recordedHandler struct {
	handler cache.ResourceEventHandler
	p       *pipeline
}

func (h recordedHandler) OnAdd(obj any, isInInitialList bool) {
	h.p.callback = describe("AddFunc", obj)
	h.handler.OnAdd(obj, isInInitialList)
}

func (h recordedHandler) OnUpdate(old, obj any) {
	h.p.callback = describe("UpdateFunc", obj)
	h.handler.OnUpdate(old, obj)
}

func (h recordedHandler) OnDelete(obj any) {
	h.p.callback = describe("DeleteFunc", obj)
	h.handler.OnDelete(obj)
}

// recordedQueue wraps the methods of the workqueue that the handler and the workers call.
type recordedQueue struct {
	workqueue.TypedRateLimitingInterface[string]
	g *goroutine
}

func (q recordedQueue) Add(key string) {
	finish := q.g.breakpoint("Add", "handler")
	defer finish("calls " + q.g.p.callback.Type + ", which enqueues " + key)
	q.g.p.update(func(state *state) {
		state.Handled = append(state.Handled, q.g.p.callback)
		state.Popped = nil
	})
	q.TypedRateLimitingInterface.Add(key)
}

func (q recordedQueue) Get() (string, bool) {
	finish := q.g.breakpoint("Get", "workers")
	key, shutdown := q.TypedRateLimitingInterface.Get()
	q.g.p.update(func(*state) { q.g.worker.Key = key })
	finish("gets " + key)
	return key, shutdown
}

func (q recordedQueue) AddRateLimited(key string) {
	finish := q.g.breakpoint("AddRateLimited", "workqueue")
	defer finish("requeues " + key + " with backoff")
	q.TypedRateLimitingInterface.AddRateLimited(key)
}

func (q recordedQueue) Forget(key string) {
	finish := q.g.breakpoint("Forget", "workqueue")
	defer finish("resets the backoff of " + key)
	q.TypedRateLimitingInterface.Forget(key)
}

func (q recordedQueue) Done(key string) {
	finish := q.g.breakpoint("Done", "workqueue")
	defer finish("is done with " + key)
	q.g.p.update(func(*state) { *q.g.worker = workerState{} })
	q.TypedRateLimitingInterface.Done(key)
}

// recordedClient wraps the one write of the controller.
type recordedClient struct {
	client.FooInterface
	g *goroutine
}

func (c recordedClient) UpdateStatus(ctx context.Context, foo *api.Foo, o metav1.UpdateOptions) (*api.Foo, error) {
	finish := c.g.breakpoint("write", "api")
	written, err := c.FooInterface.UpdateStatus(ctx, foo, o)
	if status, isRejected := errors.AsType[*apierrors.StatusError](err); isRejected {
		response := fmt.Sprint(status.Status().Code, " ", status.Status().Reason)
		c.g.p.update(func(*state) { c.g.worker.Error = response })
		finish("writes the status, and gets " + response)
	} else if ctx.Err() == nil {
		check(err)
		c.g.p.waitForEvent(written.ResourceVersion)
		finish("writes the status of " + foo.Name)
	}
	return written, err
}
