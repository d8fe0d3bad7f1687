package controller

import (
	"iter"
	"slices"
	"sort"
	"time"

	"k8s.io/client-go/tools/cache"
)

// Entries returns a snapshot of every key that is queued, delayed, being processed or failing. The
// entries are sorted by State, then by Priority (highest first), then by Since (oldest first).
func (q *Queue) Entries() []Entry {
	entries := q.scheduler.entries(q.options.ReconcileTimeout)
	// slices.SortFunc would copy two large entries for each comparison.
	sort.Slice(entries, func(i, j int) bool {
		a, b := &entries[i], &entries[j]
		switch {
		case a.State != b.State:
			return a.State < b.State
		case a.Priority != b.Priority:
			return a.Priority > b.Priority
		}
		return a.Since.Before(b.Since)
	})
	return entries
}

func (s *scheduler) entries(timeout time.Duration) []Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	entries := make([]Entry, 0, len(s.items))
	for _, i := range s.items {
		entries = append(entries, i.entry(timeout))
	}
	return entries
}

// Position describes what a queued key competes with in the default order.
type Position struct {
	// Ahead is the number of earlier keys with the same namespace and priority.
	Ahead int
	// OtherNamespaces is the number of other namespaces that have queued keys of the same priority.
	OtherNamespaces int
	// Queued holds the number of queued keys of each priority.
	Queued map[Priority]int
}

// Lookup returns the element of [Queue.Entries] for one key, or the zero Entry if there is none. It
// does not visit the other keys. The Position is zero if the key is not queued, or if Options.Order
// is set.
func (q *Queue) Lookup(key cache.ObjectName) (Entry, Position) {
	s := q.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.items[key]
	if i == nil {
		return Entry{}, Position{}
	}
	e := i.entry(q.options.ReconcileTimeout)
	if e.State != StateQueued {
		return e, Position{}
	}
	return e, s.order.position(i)
}

// Activity describes what the workers of a Queue are doing.
type Activity struct {
	// Running holds the entries that hold a worker, oldest first.
	Running []Entry
	// Hangs is true if [Entry.Hangs] is true for any key, even for a key that holds no worker.
	Hangs bool
}

// Activity returns what the workers are doing. It visits only the keys that are being processed.
func (q *Queue) Activity() Activity {
	s := q.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	a := Activity{Hangs: len(s.timedOut) > 0}
	for i := range s.processing {
		e := i.entry(q.options.ReconcileTimeout)
		a.Hangs = a.Hangs || e.Hangs()
		if e.HoldsWorker() {
			a.Running = append(a.Running, e)
		}
	}
	slices.SortFunc(a.Running, func(a, b Entry) int { return a.Since.Compare(b.Since) })
	return a
}

// Recent returns the outcomes of the most recent reconciles, in the order in which the reconciles
// ended. It returns at most HistorySize outcomes.
func (q *Queue) Recent() []Outcome { return slices.Clone(q.history.list()) }

// RecentSeq is like [Queue.Recent], but does not copy the list. The sequence can be used
// repeatedly, and always yields the outcomes from the time of the call.
func (q *Queue) RecentSeq() iter.Seq[Outcome] { return slices.Values(q.history.list()) }

// WorkerSeconds returns the total time, in seconds, that workers have spent on keys of the given
// priority. The total includes reconciles that are still running.
func (q *Queue) WorkerSeconds(priority Priority) float64 {
	return q.scheduler.workerSeconds(priority.clamp())
}
