package controller

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/tools/cache"
)

// HistorySize is the number of outcomes that Queue.Recent returns at most.
const HistorySize = 1000

// tracker follows each key through its states, and leaves the order of the queued keys to a fairQueue. It has two callers:
//
//   - client-go's workqueue stores its keys here, through the interface workqueue.Queue: Push, Touch, Len and Pop.
//   - That interface passes nothing but keys. So Queue reports a key's priority, delay and outcome directly, and when it
//     is done.
type tracker struct {
	mu      sync.Mutex
	items   map[cache.ObjectName]*item
	order   *fairQueue
	history []Outcome
}

// item is all that is known about one key.
type item struct {
	Entry
	nextPriority Priority      // the highest with which it was added since it was last enqueued
	changed      time.Time     // when it was last added with more than Low
	waited       time.Duration // for a worker, before its latest reconcile
	position     position      // belongs to the fairQueue
}

func (i *item) enter(s State, now time.Time) { i.State, i.Since = s, now }

func newTracker(shares map[Priority]int) *tracker {
	return &tracker{items: map[cache.ObjectName]*item{}, order: newFairQueue(shares)}
}

// update calls f with the lock held and the item of key, which it creates if necessary.
func (t *tracker) update(key cache.ObjectName, f func(i *item, now time.Time)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, now := t.items[key], time.Now()
	if i == nil {
		i = &item{Entry: Entry{Key: key, State: Idle, Since: now}}
		t.items[key] = i
	}
	f(i, now)
}

// setPriority is called before a key is added.
func (t *tracker) setPriority(key cache.ObjectName, priority Priority) {
	t.update(key, func(i *item, now time.Time) {
		i.nextPriority = max(i.nextPriority, priority)
		if priority > Low {
			i.changed = now
		}
	})
}

// setDelay is called before a key is added with a delay.
func (t *tracker) setDelay(key cache.ObjectName, delay time.Duration) {
	t.update(key, func(i *item, now time.Time) {
		if due := now.Add(delay); i.Due.IsZero() || due.Before(i.Due) {
			i.Due = due
		}
		if i.State == Idle {
			i.enter(Delayed, now)
		}
	})
}

// Push is called by client-go for a key that is neither queued nor being processed.
func (t *tracker) Push(key cache.ObjectName) { t.update(key, t.enqueue) }

// Touch is called by client-go for a key that is added while it is queued.
func (t *tracker) Touch(key cache.ObjectName) { t.update(key, t.enqueue) }

// enqueue queues an item, or moves a queued one to a higher priority.
func (t *tracker) enqueue(i *item, now time.Time) {
	priority := i.nextPriority
	i.nextPriority = Low
	if priority == Low && now.Sub(i.changed) < recentChange {
		priority = Normal
	}
	if i.State == Queued {
		if priority <= i.Priority {
			return
		}
		t.order.remove(i)
	}
	i.Priority = priority
	i.enter(Queued, now)
	t.order.push(i, now)
}

// Len returns the number of queued keys.
func (t *tracker) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.order.len()
}

// Pop is called by client-go, and only if a key is queued.
func (t *tracker) Pop() cache.ObjectName {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	i := t.order.pop(now)
	i.waited = now.Sub(i.Since)
	// If an event has enqueued the key before it was due, client-go will still add it at that time, so Due stays.
	if !i.Due.After(now) {
		i.Due = time.Time{}
	}
	i.enter(Processing, now)
	return i.Key
}

// record keeps the outcome of a reconcile. It returns it with the fields filled in that only the tracker knows.
func (t *tracker) record(o Outcome) Outcome {
	t.update(o.Key, func(i *item, _ time.Time) {
		o.Priority, o.QueueDuration = i.Priority, i.waited
		if o.failed() {
			o.ConsecutiveFailures = i.Last.ConsecutiveFailures + 1
			o.FailingSince = cmp.Or(i.Last.FailingSince, o.StartTime)
		}
		i.Last = o
		if len(t.history) == HistorySize {
			t.history = t.history[1:]
		}
		t.history = append(t.history, o)
	})
	return o
}

// abandon is called for a key that is still being processed, but no longer holds a worker.
func (t *tracker) abandon(key cache.ObjectName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := t.items[key]; i != nil && i.State == Processing {
		t.order.finish(i, time.Now())
	}
}

// done moves a processed key to its next state, or forgets it.
func (t *tracker) done(key cache.ObjectName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, now := t.items[key], time.Now()
	if i == nil || i.State != Processing { // client-go allows Done without Get
		return
	}
	t.order.finish(i, now)
	switch {
	case !i.Due.IsZero():
		i.enter(Delayed, now)
	case i.Last.ConsecutiveFailures > 0: // a terminal error stays visible until the next reconcile
		i.enter(Idle, now)
	case i.nextPriority > Low: // it was added meanwhile, and client-go is about to call Push, which needs the priority
		i.enter(Idle, now)
	default:
		delete(t.items, key)
	}
}

func (t *tracker) entries() []Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries := make([]Entry, 0, len(t.items))
	for _, i := range t.items {
		entries = append(entries, i.Entry)
	}
	return entries
}

func (t *tracker) recent() []Outcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.history)
}

func (t *tracker) workerSeconds(priority Priority) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.order.chargeRunning(time.Now())
	return t.order.levels[priority].workerSeconds
}
