package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/client-go/tools/cache"
)

// State says where a key is.
type State string

// The states of a key.
const (
	Idle       State = "Idle"       // waits for an event, after a terminal error
	Delayed    State = "Delayed"    // waits for its backoff, its RequeueAfter or the delay of a hot loop
	Queued     State = "Queued"     // waits for a worker
	Processing State = "Processing" // is being reconciled
)

// Entry is a snapshot of what the queue knows about one key.
type Entry struct {
	Key      cache.ObjectName
	State    State
	Since    time.Time // when it entered the State, or moved to a higher Priority
	Due      time.Time // when a Delayed key is enqueued, or the deadline of a Processing one
	Priority Priority  // with which it was last enqueued
	Last     Outcome   // of its latest reconcile
}

// Describe says in a few words when the key is reconciled.
func (e Entry) Describe() string {
	since, until := time.Since(e.Since).Round(time.Second), time.Until(e.Due).Round(time.Second)
	switch {
	case e.State == Delayed && e.Last.Loop != nil:
		return fmt.Sprintf("requeued in %s, or on the next event that is not part of its hot loop", until)
	case e.State == Delayed && e.Last.RetryAfter > 0:
		return fmt.Sprintf("requeued in %s, or on the next event; its error asks for a delay of %s", until, e.Last.RetryAfter)
	case e.State == Delayed:
		return fmt.Sprintf("requeued in %s, or on the next event", until)
	case e.State == Queued:
		return fmt.Sprintf("has waited for a worker for %s", since)
	case e.State == Processing:
		return fmt.Sprintf("running for %s", since)
	}
	return "enqueued on the next event"
}

// Entries returns all keys that are queued, delayed, being processed or failing: by State, then by Priority and age.
func (q *Queue) Entries() []Entry {
	entries := q.tracker.entries()
	for n, e := range entries {
		if e.State == Processing {
			entries[n].Due = e.Since.Add(q.Options.ReconcileTimeout)
		}
	}
	slices.SortFunc(entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(b.Priority, a.Priority), a.Since.Compare(b.Since))
	})
	return entries
}

// Recent returns the outcomes of the last HistorySize reconciles, in the order in which they ended.
func (q *Queue) Recent() []Outcome { return q.tracker.recent() }

// WorkerSeconds returns for how long the keys of a priority have held workers in total, running ones included.
func (q *Queue) WorkerSeconds(priority Priority) float64 {
	return q.tracker.workerSeconds(priority.clamp())
}
