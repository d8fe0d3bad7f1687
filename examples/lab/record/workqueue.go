package main

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
)

// workqueueState is a snapshot of a workqueue. Queue, Dirty and Processing are named after the
// fields of client-go's workqueue.
type workqueueState struct {
	Queue, Dirty, Processing []string          `json:",omitempty"`
	Delayed                  map[string]string `json:",omitempty"` // how much longer each key waits
	Failures                 map[string]int    `json:",omitempty"` // as the rate limiter counts
}

// observedWorkqueue is client-go's rate limiting queue on a simulated clock. That queue exposes
// neither its dirty set, its processing set nor its delayed keys. observedWorkqueue derives them
// from the calls, and checks them against the keys that client-go really queues.
type observedWorkqueue struct {
	workqueue.TypedRateLimitingInterface[string]
	clock *clocktesting.FakeClock

	mu                sync.Mutex
	queue             []string // what client-go has pushed and not popped yet
	dirty, processing sets.Set[string]
	readyAt           map[string]time.Time // of the delayed keys
	seen              sets.Set[string]     // every key that was ever added
}

func newObservedWorkqueue(rateLimiter workqueue.TypedRateLimiter[string]) *observedWorkqueue {
	q := &observedWorkqueue{
		clock: clocktesting.NewFakeClock(time.Time{}),
		dirty: sets.New[string](), processing: sets.New[string](), seen: sets.New[string](), readyAt: map[string]time.Time{},
	}
	inner := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[string]{Queue: observedOrder{workqueue.DefaultQueue[string](), q}})
	delaying := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[string]{
		Queue: observedSets{inner, q},
		Clock: withoutHeartbeat{q.clock},
	})
	q.TypedRateLimitingInterface = workqueue.NewTypedRateLimitingQueueWithConfig[string](observedRateLimiter{rateLimiter, q},
		workqueue.TypedRateLimitingQueueConfig[string]{DelayingQueue: delaying})
	return q
}

func (q *observedWorkqueue) locked(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
}

// snapshot returns the current state. It panics if the derived sets contradict client-go.
func (q *observedWorkqueue) snapshot() workqueueState {
	length := q.Len()
	q.mu.Lock()
	defer q.mu.Unlock()
	if length != len(q.queue) || !sets.New(q.queue...).Equal(q.dirty.Difference(q.processing)) {
		panic(fmt.Sprintf("client-go has queued %v, but the calls give dirty=%v and processing=%v", q.queue, q.dirty, q.processing))
	}
	s := workqueueState{Queue: slices.Clone(q.queue), Dirty: sets.List(q.dirty), Processing: sets.List(q.processing)}
	s.Delayed = map[string]string{}
	s.Failures = map[string]int{}
	for key, at := range q.readyAt {
		s.Delayed[key] = roundDuration(at.Sub(q.clock.Now())).String()
	}
	for key := range q.seen {
		if failures := q.NumRequeues(key); failures > 0 {
			s.Failures[key] = failures
		}
	}
	return s
}

// remainingDelay returns how much longer key is delayed.
func (q *observedWorkqueue) remainingDelay(key string) (delay time.Duration) {
	q.locked(func() { delay = q.readyAt[key].Sub(q.clock.Now()) })
	return delay
}

// endDelay advances the clock until key is due. It panics unless client-go's timer expires exactly
// then.
func (q *observedWorkqueue) endDelay(key string) {
	waitUntil("the workqueue has set its timer", q.clock.HasWaiters)
	q.clock.Step(q.remainingDelay(key) - time.Nanosecond)
	if !q.clock.HasWaiters() {
		panic("the workqueue's timer has expired early")
	}
	q.clock.Step(time.Nanosecond)
	waitUntil("the delayed key is queued", func() bool { return q.Len() > 0 })
	q.locked(func() { delete(q.readyAt, key) })
}

func roundDuration(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(time.Second)
}

// observedOrder copies what client-go pushes to its FIFO order, and pops from it.
type observedOrder struct {
	workqueue.Queue[string]
	q *observedWorkqueue
}

func (o observedOrder) Push(key string) {
	o.q.locked(func() { o.q.queue = append(o.q.queue, key) })
	o.Queue.Push(key)
}

func (o observedOrder) Pop() string {
	key := o.Queue.Pop()
	o.q.locked(func() { o.q.queue = slices.DeleteFunc(o.q.queue, func(k string) bool { return k == key }) })
	return key
}

// observedSets derives the dirty set and the processing set.
type observedSets struct {
	workqueue.TypedInterface[string]
	q *observedWorkqueue
}

func (o observedSets) Add(key string) {
	o.q.locked(func() { o.q.dirty.Insert(key); o.q.seen.Insert(key) })
	o.TypedInterface.Add(key)
}

func (o observedSets) Get() (key string, shutdown bool) {
	key, shutdown = o.TypedInterface.Get()
	o.q.locked(func() { o.q.dirty.Delete(key); o.q.processing.Insert(key) })
	return key, shutdown
}

func (o observedSets) Done(key string) {
	o.q.locked(func() { o.q.processing.Delete(key) })
	o.TypedInterface.Done(key)
}

// observedRateLimiter derives the delayed keys. Of two delays for one key, client-go keeps the one
// that ends first.
type observedRateLimiter struct {
	workqueue.TypedRateLimiter[string]
	q *observedWorkqueue
}

func (o observedRateLimiter) When(key string) time.Duration {
	delay := o.TypedRateLimiter.When(key)
	readyAt := o.q.clock.Now().Add(delay)
	o.q.locked(func() {
		if earlier, isDelayed := o.q.readyAt[key]; !isDelayed || readyAt.Before(earlier) {
			o.q.readyAt[key] = readyAt
		}
	})
	return delay
}

// withoutHeartbeat is a clock whose tickers never tick. The only waiter of the simulated clock is
// then the timer for the next delayed key.
type withoutHeartbeat struct{ *clocktesting.FakeClock }

func (withoutHeartbeat) NewTicker(d time.Duration) clock.Ticker {
	return clocktesting.NewFakeClock(time.Time{}).NewTicker(d)
}
