// Package stall finds the changes that a controller ignores. A Runner's gauge and log, explain
// and the live page all use [Check], so they apply the same rule:
//
// Every spec that a watch delivers is reconciled and shows in the status, or waits in a queue that
// moves.
//
// The rule compares the two ends of the pipeline, so it does not depend on how the stages between
// them fail. A finding is only reported, and changes nothing in the queue.
// docs/reference/operate.md lists what the rule cannot detect.
package stall

import (
	"iter"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

const (
	// stallAfter is how long a change can go without a reconcile, or without a status update, while
	// the queue is not working on it.
	stallAfter = 5 * time.Minute
	// overdueAfter is added to the reconcile timeout. It is long enough for a worker to give up on
	// a hanging reconcile and to finish another key.
	overdueAfter = time.Minute
)

// Stage is the last stage of the pipeline that a change has reached.
type Stage string

// The stages, in the order in which a change passes them.
const (
	Cache  Stage = "cache"
	Queue  Stage = "queue"
	Worker Stage = "worker"
	Status Stage = "status"
)

// Stages lists all stages.
var Stages = []Stage{Cache, Queue, Worker, Status}

// Describe says what has happened to an object whose change is stuck at s, and what to do about it.
func (s Stage) Describe() (why, advice string) {
	const findTheHang = "Check the systems that the controller calls. " +
		"/debug/pprof/goroutine?debug=2 shows what the reconciles wait for."
	switch s {
	case Cache:
		return "its latest change is cached, but no event handler has enqueued it",
			"Add the handler EnqueueSelf to the primary informer. To skip objects on purpose, give the informer a selector, " +
				"or return early from the reconcile. If the keys are not the names of these objects, return a nil Primary."
	case Queue:
		return "it is queued, but no worker finishes a reconcile", findTheHang
	case Worker:
		return "its reconcile hangs", findTheHang
	}
	return "its status describes an older generation, and no reconcile is pending",
		"Write the observed generation in every reconcile. A reconcile that waits on purpose must return RequeueAfter and a Reason. " +
			"If another controller writes the status, check that controller."
}

// QueueState describes a whole queue at one point in time.
type QueueState struct {
	now     time.Time
	timeout time.Duration
	// isBlocked is true if no worker is free, a reconcile hangs, and every reconcile that has ended
	// within the timeout has timed out. A namespace that is at its limit does not block the queue.
	isBlocked bool
}

// NewQueueState summarizes a queue's Options, Activity and recent outcomes.
func NewQueueState(now time.Time, options controller.Options, activity controller.Activity,
	recent iter.Seq[controller.Outcome]) QueueState {
	q := QueueState{now: now, timeout: options.ReconcileTimeout}
	q.isBlocked = len(activity.Running) >= options.Workers && activity.Hangs && !q.hasProgress(recent)
	return q
}

// hasProgress reports whether a reconcile has ended recently without timing out.
func (q QueueState) hasProgress(recent iter.Seq[controller.Outcome]) bool {
	for o := range recent {
		if o.Type != controller.OutcomeTimeout && !q.isOverdue(o.StartTime.Add(o.Duration)) {
			return true
		}
	}
	return false
}

func (q QueueState) isOverdue(since time.Time) bool { return q.now.Sub(since)-overdueAfter > q.timeout }

// Object describes how far the latest spec of an object has come. The zero value describes an
// object that needs nothing, or a key without an object.
type Object struct {
	// NeedsReconcile is true if no reconcile of the latest spec has returned.
	NeedsReconcile bool
	// HasOutdatedStatus is true if the status describes an older generation.
	HasOutdatedStatus bool
	// Since is when the spec was first reconciled. If NeedsReconcile is true, Since is when that
	// was first noticed.
	Since time.Time
}

// Check returns the stage at which the latest change to an object has stopped. It returns "" if the
// change has taken effect or is on its way. isStalled reports whether the change has been at that
// stage for long enough to raise an alarm. e is the object's entry in the queue, or the zero value.
func Check(q QueueState, e controller.Entry, o Object) (_ Stage, isStalled bool) {
	switch {
	case e.Hangs():
		return Worker, true
	case e.State == controller.StateQueued && q.isBlocked && q.isOverdue(e.Since):
		return Queue, true
	case e.State == controller.StateQueued, e.State == controller.StateProcessing:
		return "", false
	case o.NeedsReconcile && e.State == controller.StateDelayed && e.Due.Sub(q.now) <= stallAfter:
		// The change is batched, or a requeue will soon pick it up.
		return "", false
	case o.NeedsReconcile && e.Last.Type != controller.OutcomePanic:
		return Cache, q.now.Sub(o.Since) > stallAfter
	case e.Last.ConsecutiveFailures > 0, e.Last.Reason != "":
		// A failure has its own alert. A reconcile with a Reason has said what it waits for.
		return "", false
	case o.HasOutdatedStatus:
		return Status, q.now.Sub(o.Since) > stallAfter
	}
	return "", false
}
