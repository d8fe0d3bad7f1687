package controller

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/client-go/tools/cache"
)

// KeyState describes whether a key in the Queue is idle, delayed, queued or being processed.
type KeyState string

// The states of a key.
const (
	// StateIdle means that no reconcile is scheduled, for example after a terminal error. The key
	// waits for the next event.
	StateIdle KeyState = "Idle"
	// StateDelayed means that the key waits for its backoff, its RequeueAfter, the end of a batch,
	// or the delay that slows down a hot loop.
	StateDelayed KeyState = "Delayed"
	// StateQueued means that the key waits for a free worker.
	StateQueued KeyState = "Queued"
	// StateProcessing means that the key is being reconciled.
	StateProcessing KeyState = "Processing"
)

// Entry is a snapshot of the state of one key in the Queue.
type Entry struct {
	Key   cache.ObjectName
	State KeyState
	// Since is when the key entered its State or was moved to a higher Priority.
	Since time.Time
	// QueuedAt is when a Queued key began to wait for a worker, at any Priority. It is zero in the
	// other states.
	QueuedAt time.Time `json:",omitzero"`
	// Due is when a Delayed key will be enqueued. For a Processing key, Due is the deadline of the
	// reconcile.
	Due time.Time
	// Priority is the priority with which the key was last enqueued.
	Priority Priority
	// Last is the outcome of the key's most recent reconcile.
	Last Outcome
	// Abandoned is true if the key's reconcile is still running, but no longer holds a worker. That
	// happens 30 seconds after the deadline.
	Abandoned bool
	// Batched is true if a Delayed key has events that wait until Due.
	Batched bool
}

// Hangs reports whether the key's reconciles exceed Options.ReconcileTimeout: either the running
// reconcile has passed its deadline, or the previous reconcile timed out.
func (e Entry) Hangs() bool {
	isOverdue := e.State == StateProcessing && time.Now().After(e.Due)
	return isOverdue || e.Last.Type == OutcomeTimeout
}

// HoldsWorker reports whether a worker is waiting for the key's reconcile.
func (e Entry) HoldsWorker() bool { return e.State == StateProcessing && !e.Abandoned }

// Describe returns a short phrase that says what the key is doing or waiting for, such as "requeued
// in 5s, or on the next event".
func (e Entry) Describe() string {
	since := time.Since(e.Since).Round(time.Second)
	until := time.Until(e.Due).Round(time.Second)
	switch {
	case e.Batched:
		return fmt.Sprintf("batching events for another %s, or until an event that cannot wait", until)
	case e.State == StateDelayed && e.Last.Loop != nil:
		return fmt.Sprintf("requeued in %s, or on the next event that is not part of its hot loop", until)
	case e.State == StateDelayed && e.Last.RetryAfter > 0:
		return fmt.Sprintf("requeued in %s, or on the next change by another writer; its error asks for a delay of %s",
			until, e.Last.RetryAfter)
	case e.State == StateDelayed:
		return fmt.Sprintf("requeued in %s, or on the next event", until)
	case e.State == StateQueued:
		return fmt.Sprintf("has waited for a worker for %s", time.Since(cmp.Or(e.QueuedAt, e.Since)).Round(time.Second))
	case e.State == StateProcessing:
		return fmt.Sprintf("running for %s", since)
	}
	return "enqueued on the next event"
}
