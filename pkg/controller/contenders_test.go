package controller

import (
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

// contender is a queue implementation that the tests compare. It runs the queue with the given
// number of workers until the test ends, and returns a function that adds a key.
type contender func(t *testing.T, workers int, reconcile ReconcileFunc) addFunc

type addFunc func(cache.ObjectName, Priority)

// withRun runs a Queue with the default options, but without a limit for namespaces.
func withRun(t *testing.T, workers int, reconcile ReconcileFunc) addFunc {
	return withOptions(Options{WorkersPerNamespace: workers})(t, workers, reconcile)
}

// withOwnLoop runs a Queue only through client-go's interface. The Queue does not know the number
// of workers.
func withOwnLoop(t *testing.T, workers int, reconcile ReconcileFunc) addFunc {
	q := NewQueue("", Options{})
	runWorkers(t, q, workers, reconcile)
	return q.AddWithPriority
}

// withClientGo runs client-go's queue with its defaults.
func withClientGo(t *testing.T, workers int, reconcile ReconcileFunc) addFunc {
	q := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
	runWorkers(t, q, workers, reconcile)
	return func(key cache.ObjectName, _ Priority) { q.Add(key) }
}

// withFIFO runs client-go's queue with this package's backoff, so that only the order of keys
// differs.
func withFIFO(t *testing.T, workers int, reconcile ReconcileFunc) addFunc {
	q := workqueue.NewTypedRateLimitingQueue(NewCappedRateLimiter[cache.ObjectName](DefaultBaseDelay, DefaultMaxDelay))
	runWorkers(t, q, workers, reconcile)
	return func(key cache.ObjectName, _ Priority) { q.Add(key) }
}

// withOptions returns a contender that runs a Queue with the given options. Use it only once if they include an Order.
func withOptions(o Options) contender {
	return func(t *testing.T, workers int, reconcile ReconcileFunc) addFunc {
		o.Workers = workers
		q := NewQueue("", o)
		run(t, q, reconcile)
		return q.AddWithPriority
	}
}

// runWorkers runs the usual worker loop of a client-go controller until the test ends.
func runWorkers(t *testing.T, q workqueue.TypedRateLimitingInterface[cache.ObjectName], workers int, reconcile ReconcileFunc) {
	processNextItem := func() bool {
		key, shutdown := q.Get()
		if shutdown || t.Context().Err() != nil {
			return false
		}
		defer q.Done(key)
		result, err := reconcile(t.Context(), key)
		if err != nil {
			q.AddRateLimited(key)
			return true
		}
		q.Forget(key)
		if result.RequeueAfter > 0 {
			q.AddAfter(key, result.RequeueAfter)
		}
		return true
	}

	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for processNextItem() {
			}
		})
	}
	t.Cleanup(func() {
		q.ShutDown()
		running.Wait()
	})
}

// await receives from c the given number of times, and returns how much fake time that took.
func await(t *testing.T, c <-chan struct{}, times int) time.Duration {
	t.Helper()
	start, timeout := time.Now(), time.After(100*time.Hour)
	for n := range times {
		select {
		case <-c:
		case <-timeout:
			t.Errorf("got %d of %d keys after 100 hours, want none to starve", n, times)
			return time.Since(start)
		}
	}
	return time.Since(start)
}
