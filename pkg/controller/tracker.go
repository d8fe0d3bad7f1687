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

// maxOutcomeTriggers is how many triggers an Outcome has at most.
const maxOutcomeTriggers = 10

// tracker follows each key through its states, and leaves the order of the queued keys to a fairQueue. It has two callers:
//
//   - client-go's workqueue stores its keys here, through the interface workqueue.Queue: Push, Touch, Len and Pop.
//   - That interface passes nothing but keys. So Queue reports a key's triggers, delay and outcome directly, and when it
//     is done.
type tracker struct {
	mu      sync.Mutex
	items   map[cache.ObjectName]*item
	order   *fairQueue
	history []Outcome
	resting []restingKey // oldest first
}

type restingKey struct {
	key   cache.ObjectName
	since time.Time
}

// item is all that is known about one key.
type item struct {
	Entry
	nextPriority Priority      // the highest with which it was added since it was last enqueued
	changed      time.Time     // when it was last added with more than Low
	waited       time.Duration // for a worker, before its latest reconcile
	position     position      // belongs to the fairQueue

	pending, current triggerList // since the latest reconcile began, and of that reconcile
	hasHeldTriggers  bool        // the key was not added for some of the pending ones
	detector         loopDetector
}

// triggerList is a bounded list of triggers.
type triggerList struct {
	kept    []*Trigger
	omitted int
}

func (i *item) addTrigger(trigger *Trigger) {
	limit := maxOutcomeTriggers
	if i.detector.isActive() { // which needs all, to know that none is unrelated
		limit = maxTrackedPerKey
	}
	switch {
	case !trigger.isEvent() && slices.Contains(i.pending.kept, trigger): // such as the initial list, for each of many objects
	case len(i.pending.kept) < limit:
		i.pending.kept = append(i.pending.kept, trigger)
	default:
		i.pending.omitted++
	}
}

func (i *item) raisePriority(priority Priority, now time.Time) {
	i.nextPriority = max(i.nextPriority, priority)
	if priority > Low {
		i.changed = now
	}
}

// waitsForRetry reports whether a trigger leaves a key that is not being processed in its backoff. No event is lost by that,
// because the retry is scheduled or queued already.
func (i *item) waitsForRetry(trigger *Trigger) bool {
	return i.State != Idle && i.Last.Result == ResultLoop && i.detector.continues(trigger)
}

// isAtRest reports whether the key is only kept because the event of its latest write may still come.
func (i *item) isAtRest() bool {
	return i.State == Idle && i.Last.ConsecutiveFailures == 0 && len(i.pending.kept) == 0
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

// addTrigger is called before a key is added. If it returns true, the key must not be added.
func (t *tracker) addTrigger(key cache.ObjectName, trigger *Trigger) (isHeld bool) {
	t.update(key, func(i *item, now time.Time) {
		i.addTrigger(trigger)
		if i.State == Processing {
			// Until done. Only then is it known whether the key loops, and an event can arrive before the response to its write.
			isHeld = i.detector.repetitions > 0
		} else {
			isHeld = i.waitsForRetry(trigger)
		}
		if isHeld {
			i.hasHeldTriggers = true
		} else {
			i.raisePriority(trigger.priority, now)
		}
	})
	return isHeld
}

// setDelay is called before a key is added with a delay.
func (t *tracker) setDelay(key cache.ObjectName, delay time.Duration) {
	t.update(key, func(i *item, now time.Time) {
		// Like client-go, which keeps the earlier of two times, and forgets one when it has come.
		if due := now.Add(delay); !i.Due.After(now) || due.Before(i.Due) {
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
	if i.detector.hasExpired(i.Since) {
		i.detector = loopDetector{}
	}
	// If an event has enqueued the key before it was due, client-go will still add it at that time, so Due stays.
	isDue := !i.Due.IsZero() && !i.Due.After(now)
	if isDue {
		i.Due = time.Time{}
	}
	if isDue || len(i.pending.kept) == 0 { // client-go adds a delayed key by itself, without a trigger
		trigger := requeueTrigger
		if i.Last.ConsecutiveFailures > 0 {
			trigger = retryTrigger
		}
		i.addTrigger(trigger)
	}
	i.current, i.pending, i.hasHeldTriggers = i.pending, triggerList{}, false
	i.enter(Processing, now)
	return i.Key
}

// mayLoop reports whether the detector of a key that is being processed needs to know what it writes.
func (t *tracker) mayLoop(key cache.ObjectName) (mayLoop bool) {
	t.update(key, func(i *item, _ time.Time) { mayLoop = i.detector.isActive() })
	return mayLoop
}

// record keeps the outcome of a reconcile. It returns it with the fields filled in that only the tracker knows.
func (t *tracker) record(o Outcome, hasWritten bool, writes []write) Outcome {
	t.update(o.Key, func(i *item, now time.Time) {
		o.Priority, o.QueueDuration = i.Priority, i.waited
		for _, trigger := range i.current.kept[:min(len(i.current.kept), maxOutcomeTriggers)] {
			o.Triggers = append(o.Triggers, *trigger)
		}
		o.MoreTriggers = len(i.current.kept) - len(o.Triggers) + i.current.omitted

		i.detector.observe(reconcileRecord{
			triggers:           i.current.kept,
			hasOmittedTriggers: i.current.omitted > 0,
			laterTriggers:      i.pending.kept,
			hasFailed:          o.failed(),
			hasWritten:         hasWritten,
			writes:             writes,
		}, now)
		if loop := i.detector.loop(); loop != nil {
			o = o.inLoop(*loop)
		}
		if o.failed() {
			o.ConsecutiveFailures = i.Last.ConsecutiveFailures + 1
			o.FailingSince = cmp.Or(i.Last.FailingSince, o.StartTime)
		}
		i.Last = o
		if len(t.history) == HistorySize {
			t.history[0], t.history = Outcome{}, t.history[1:]
		}
		t.history = append(t.history, o)
	})
	return o
}

// hasOtherWriterLeft reports whether a key waits in the backoff of a loop that is over.
func (t *tracker) hasOtherWriterLeft(key cache.ObjectName) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := t.items[key]
	return i != nil && i.State == Delayed && i.detector.hasOtherWriterLeft(i.pending.kept, time.Now())
}

// abandon is called for a key that is still being processed, but no longer holds a worker.
func (t *tracker) abandon(key cache.ObjectName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := t.items[key]; i != nil && i.State == Processing {
		t.order.finish(i, time.Now())
	}
}

// done moves a processed key to its next state, or forgets it. It returns true if the key has to be added, for a trigger that was
// held meanwhile.
func (t *tracker) done(key cache.ObjectName) (needsAdd bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, now := t.items[key], time.Now()
	if i == nil || i.State != Processing { // client-go allows Done without Get
		return false
	}
	t.order.finish(i, now)
	i.current = triggerList{}
	if i.Due.IsZero() {
		i.enter(Idle, now) // a terminal error stays visible until the next reconcile
	} else {
		i.enter(Delayed, now)
	}
	if i.isAtRest() {
		t.rest(i, now)
	}
	return i.hasHeldTriggers && i.releaseTriggers(now)
}

// rest forgets a key, or keeps it while the event of its latest write may still come. It also forgets those that it has kept
// for long enough, which bounds their number without a timer.
func (t *tracker) rest(i *item, now time.Time) {
	if i.detector.hasExpired(now) {
		delete(t.items, i.Key)
	} else {
		t.resting = append(t.resting, restingKey{i.Key, now})
	}
	for ; len(t.resting) > 0 && now.Sub(t.resting[0].since) >= reactionTime; t.resting = t.resting[1:] {
		if old := t.items[t.resting[0].key]; old != nil && old.isAtRest() && old.detector.hasExpired(now) {
			delete(t.items, old.Key)
		}
	}
}

// releaseTriggers reports whether one of the triggers that have arrived during a reconcile needs another at once.
func (i *item) releaseTriggers(now time.Time) (needsAdd bool) {
	if i.pending.omitted > 0 {
		i.raisePriority(Normal, now)
		needsAdd = true
	}
	for _, trigger := range i.pending.kept {
		if !i.waitsForRetry(trigger) {
			i.raisePriority(trigger.priority, now)
			needsAdd = true
		}
	}
	return needsAdd
}

func (t *tracker) entries() []Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries := make([]Entry, 0, len(t.items))
	for _, i := range t.items {
		if !i.isAtRest() {
			entries = append(entries, i.Entry)
		}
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
