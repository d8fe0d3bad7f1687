package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
)

// This file runs a lasting load on a fake clock, and records how long the keys wait for a worker.

// load is the work that a queue gets. After its duration, every reconcile succeeds at once.
type load struct {
	options  Options // the result of withDefaults
	duration time.Duration
	groups   []group
}

// withDefaults returns o with the defaults of NewQueue. The rate limiter stays unset, because it has state.
func withDefaults(o Options) Options {
	q := NewQueue("", o)
	defer q.ShutDown()
	o = q.Options()
	o.RateLimiter = nil
	return o
}

// group describes keys of one namespace that behave alike.
type group struct {
	namespace string
	priority  Priority
	count     int
	at        time.Duration // when the first key is added
	interval  time.Duration // the time until each further key is added
	takes     time.Duration
	then      ending
	// isEdited is true if each key is added again with High priority, when the next key of the group is added.
	isEdited bool
}

// hangs is the duration of a reconcile that runs until Options.ReconcileTimeout.
const hangs = 100 * time.Hour

// ending says what happens to a key when its reconcile ends.
type ending int

const (
	succeeds     ending = iota
	fails               // the key is retried with backoff
	isPeriodic          // the key is requeued after a minute
	isAddedAgain        // the key is added again at once, which makes a lasting backlog
)

// flow identifies the keys that a Queue processes first in, first out.
type flow struct {
	namespace string
	priority  Priority
}

// wait is the time that a key was queued before one of its reconciles.
type wait struct {
	flow
	duration time.Duration
	end      time.Time
}

// runOurs runs the load on a Queue, and returns the waits before all reconciles.
func (l load) runOurs(t *testing.T) (waits []wait) {
	var mu sync.Mutex
	o := l.options
	o.OnReconcile = func(o Outcome) {
		mu.Lock()
		defer mu.Unlock()
		waits = append(waits, wait{flow{o.Key.Namespace, o.Priority}, o.QueueDuration, o.StartTime})
	}
	l.run(t, func(t *testing.T, _ int, reconcile ReconcileFunc) addFunc {
		q := NewQueue("", o)
		run(t, q, reconcile)
		return q.AddWithPriority
	})
	return waits
}

// run runs the load on any queue, and returns the waits before the first reconcile of each key.
func (l load) run(t *testing.T, start contender) []wait {
	r := &loadRun{load: l, groupOf: map[cache.ObjectName]group{}, addedAt: map[cache.ObjectName]time.Time{}}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), l.duration)
		defer cancel()
		r.ended = ctx.Done()
		r.add = start(t, l.options.Workers, r.reconcile)
		r.addKeys()
		<-r.ended
		synctest.Wait()
	})
	if len(r.addedAt) > 0 {
		t.Errorf("got no reconcile for %d keys, although the load has ended", len(r.addedAt))
	}
	return r.waits
}

// loadRun holds the state of one run of a load.
type loadRun struct {
	load
	ended <-chan struct{}
	add   addFunc

	mu      sync.Mutex
	groupOf map[cache.ObjectName]group
	addedAt map[cache.ObjectName]time.Time // the keys that wait for their first reconcile
	waits   []wait
}

// addKeys adds each key of the load at its time. It returns after the last key.
func (r *loadRun) addKeys() {
	type arrival struct {
		at            time.Duration
		group, number int
	}
	var arrivals []arrival
	for index, g := range r.groups {
		for n, at := 0, g.at; n < g.count && at < r.duration; n, at = n+1, at+g.interval {
			arrivals = append(arrivals, arrival{at, index, n})
		}
	}
	slices.SortStableFunc(arrivals, func(a, b arrival) int { return cmp.Compare(a.at, b.at) })

	start := time.Now()
	for _, a := range arrivals {
		advance(time.Until(start.Add(a.at)))
		g := r.groups[a.group]
		keyNumber := func(n int) cache.ObjectName { return key(g.namespace, fmt.Sprint(a.group, "-", n)) }
		if g.isEdited && a.number > 0 {
			r.add(keyNumber(a.number-1), PriorityHigh)
		}
		k := keyNumber(a.number)
		r.mu.Lock()
		r.groupOf[k], r.addedAt[k] = g, time.Now()
		r.mu.Unlock()
		r.add(k, g.priority)
	}
}

func (r *loadRun) reconcile(_ context.Context, k cache.ObjectName) (Result, error) {
	g := r.recordStart(k)
	select {
	case <-r.ended:
		return Result{}, nil
	case <-time.After(min(g.takes, r.options.ReconcileTimeout)):
	}
	switch g.then {
	case fails:
		return Result{}, errDown
	case isPeriodic:
		return Result{RequeueAfter: time.Minute}, nil
	case isAddedAgain:
		r.add(k, g.priority)
	}
	return Result{}, nil
}

// recordStart records the wait of a key if this is its first reconcile. It returns the key's group.
func (r *loadRun) recordStart(k cache.ObjectName) group {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.groupOf[k]
	if addedAt, isFirst := r.addedAt[k]; isFirst {
		r.waits = append(r.waits, wait{flow{g.namespace, g.priority}, time.Since(addedAt), time.Now()})
		delete(r.addedAt, k)
	}
	return g
}

// longestWait returns the longest of the waits in the given flow.
func longestWait(waits []wait, f flow) (longest time.Duration) {
	for _, w := range waits {
		if w.flow == f {
			longest = max(longest, w.duration)
		}
	}
	return longest
}

// longestWaitsAsOldest returns, for each flow, the longest time for which a queued key was the oldest key of that flow.
func longestWaitsAsOldest(waits []wait) map[flow]time.Duration {
	slices.SortFunc(waits, func(a, b wait) int { return a.end.Compare(b.end) })
	longest, previousEnd := map[flow]time.Duration{}, map[flow]time.Time{}
	for _, w := range waits {
		longest[w.flow] = max(longest[w.flow], min(w.duration, w.end.Sub(previousEnd[w.flow])))
		previousEnd[w.flow] = w.end
	}
	return longest
}
