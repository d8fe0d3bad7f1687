package controller

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/tools/cache"
)

// Priority decides a key's share of the workers. See Options.Shares.
type Priority int

const (
	// Low is for objects that have not changed: the initial list, resyncs and Result.RequeueAfter.
	Low Priority = iota
	// Normal is for retries, and for objects whose children or dependencies have changed.
	Normal
	// High is for changes that a user is waiting for: a new object, a new spec or a deletion.
	High
)

var defaultShares = map[Priority]int{High: 16, Normal: 4, Low: 1}

// String returns the name of the constant.
func (p Priority) String() string { return [...]string{"Low", "Normal", "High"}[p] }

// MarshalText makes JSON contain the name too.
func (p Priority) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// State says where a key is.
type State string

// The states of a key.
const (
	Idle       State = "Idle"       // waits for an event, after a terminal error
	Delayed    State = "Delayed"    // waits for its backoff or RequeueAfter
	Queued     State = "Queued"     // waits for a worker
	Processing State = "Processing" // is being reconciled
)

// historySize is the number of outcomes that Recent returns at most.
const historySize = 1000

// Entry is a snapshot of what the queue knows about one key.
type Entry struct {
	Key      cache.ObjectName
	State    State
	Since    time.Time // when it entered the State
	Due      time.Time // when a Delayed key is enqueued, or the deadline of a Processing one
	Priority Priority  // with which it was last enqueued
	Last     Outcome   // of its latest reconcile

	nextPriority Priority // the highest with which it was added since it was last enqueued
}

// Describe says in a few words when the key is reconciled.
func (e Entry) Describe() string {
	since := time.Since(e.Since).Round(time.Second)
	switch e.State {
	case Delayed:
		return fmt.Sprintf("requeued in %s, or on the next event", time.Until(e.Due).Round(time.Second))
	case Queued:
		return fmt.Sprintf("has waited for a worker for %s", since)
	case Processing:
		return fmt.Sprintf("running for %s", since)
	}
	return "enqueued on the next event"
}

func (e *Entry) enter(s State) { e.State, e.Since = s, time.Now() }

// priorityQueue is the workqueue.Queue that decides which key is next. Priorities are served by their shares. Within
// a priority, namespaces take turns, so that one with thousands of objects does not hold up the others.
type priorityQueue struct {
	mu      sync.Mutex
	entries map[cache.ObjectName]*Entry
	levels  [High + 1]level
	history []Outcome
}

// level holds the keys of one priority.
type level struct {
	share, credit int
	length        int                           // without keys that have moved to a higher priority
	namespaces    []string                      // in the order of their turns
	keys          map[string][]cache.ObjectName // by namespace
}

func newPriorityQueue(shares map[Priority]int) *priorityQueue {
	q := &priorityQueue{entries: map[cache.ObjectName]*Entry{}}
	for priority, share := range defaultShares {
		q.levels[priority].share = max(cmp.Or(shares[priority], share), 1)
	}
	return q
}

// update calls f with the lock held and the entry of key, which it creates if necessary.
func (q *priorityQueue) update(key cache.ObjectName, f func(*Entry)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.entries[key] == nil {
		q.entries[key] = &Entry{Key: key, State: Idle, Since: time.Now()}
	}
	f(q.entries[key])
}

// setPriority is called before a key is added, because client-go passes only the key to Push and Touch.
func (q *priorityQueue) setPriority(key cache.ObjectName, priority Priority) {
	q.update(key, func(e *Entry) { e.nextPriority = max(e.nextPriority, priority) })
}

func (q *priorityQueue) setDue(key cache.ObjectName, due time.Time) {
	q.update(key, func(e *Entry) {
		e.Due = due
		if e.State == Idle {
			e.enter(Delayed)
		}
	})
}

// record completes the outcome of a reconcile with the key's history, and keeps it.
func (q *priorityQueue) record(o *Outcome) {
	q.update(o.Key, func(e *Entry) {
		o.Priority = e.Priority
		if o.failed() {
			o.ConsecutiveFailures = e.Last.ConsecutiveFailures + 1
			o.FailingSince = cmp.Or(e.Last.FailingSince, o.StartTime)
		}
		e.Last = *o
		q.history = append(q.history[max(len(q.history)+1-historySize, 0):], *o)
	})
}

// done drops the entry of a key, unless there is something left to say about it.
func (q *priorityQueue) done(key cache.ObjectName) {
	q.update(key, func(e *Entry) {
		switch {
		case !e.Due.IsZero():
			e.enter(Delayed)
		case e.Last.ConsecutiveFailures > 0 || e.nextPriority > Low:
			e.enter(Idle)
		default:
			delete(q.entries, key)
		}
	})
}

// Push is called by client-go for a key that is neither queued nor being processed.
func (q *priorityQueue) Push(key cache.ObjectName) {
	q.update(key, func(e *Entry) {
		e.enter(Queued)
		e.Priority, e.nextPriority = e.nextPriority, Low
		q.levels[e.Priority].push(key)
	})
}

// Touch is called by client-go for a key that is added while it is queued.
func (q *priorityQueue) Touch(key cache.ObjectName) {
	q.update(key, func(e *Entry) {
		if e.nextPriority > e.Priority {
			q.levels[e.Priority].length-- // Pop skips the key there
			e.Priority = e.nextPriority
			q.levels[e.Priority].push(key)
		}
		e.nextPriority = Low
	})
}

// Len returns the number of queued keys.
func (q *priorityQueue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.levels[Low].length + q.levels[Normal].length + q.levels[High].length
}

// Pop is called by client-go, and only if a key is queued.
func (q *priorityQueue) Pop() cache.ObjectName {
	q.mu.Lock()
	defer q.mu.Unlock()
	priority := q.pickPriority()
	for {
		if e := q.entries[q.levels[priority].pop()]; e != nil && e.State == Queued && e.Priority == priority {
			q.levels[priority].length--
			e.enter(Processing)
			e.Due = time.Time{}
			return e.Key
		}
	}
}

// pickPriority is a smooth weighted round-robin: each level with keys earns its share, and the one with the most
// credit is served and pays what all have earned.
func (q *priorityQueue) pickPriority() Priority {
	var next Priority
	earned := 0
	for priority := High; priority >= Low; priority-- {
		if l := &q.levels[priority]; l.length > 0 {
			l.credit += l.share
			if earned == 0 || l.credit > q.levels[next].credit {
				next = priority
			}
			earned += l.share
		}
	}
	q.levels[next].credit -= earned
	return next
}

func (l *level) push(key cache.ObjectName) {
	if l.length == 0 { // drop the keys that have moved on
		l.namespaces, l.keys = nil, map[string][]cache.ObjectName{}
	}
	if len(l.keys[key.Namespace]) == 0 {
		l.namespaces = append(l.namespaces, key.Namespace)
	}
	l.keys[key.Namespace] = append(l.keys[key.Namespace], key)
	l.length++
}

// pop takes the first key of the namespace whose turn it is.
func (l *level) pop() cache.ObjectName {
	namespace := l.namespaces[0]
	keys := l.keys[namespace]
	l.namespaces, l.keys[namespace] = l.namespaces[1:], keys[1:]
	if len(keys) > 1 {
		l.namespaces = append(l.namespaces, namespace)
	} else {
		delete(l.keys, namespace)
	}
	return keys[0]
}

// Entries returns all keys that are queued, delayed, being processed or failing: by State, then by Priority and age.
func (q *Queue) Entries() []Entry {
	q.priorities.mu.Lock()
	entries := make([]Entry, 0, len(q.priorities.entries))
	for _, e := range q.priorities.entries {
		entry := *e
		if e.State == Processing {
			entry.Due = e.Since.Add(q.Options.ReconcileTimeout)
		}
		entries = append(entries, entry)
	}
	q.priorities.mu.Unlock()
	slices.SortFunc(entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(b.Priority, a.Priority), a.Since.Compare(b.Since))
	})
	return entries
}

// Recent returns the outcomes of the last 1,000 reconciles, the newest last.
func (q *Queue) Recent() []Outcome {
	q.priorities.mu.Lock()
	defer q.priorities.mu.Unlock()
	return slices.Clone(q.priorities.history)
}
