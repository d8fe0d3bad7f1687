package controller

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// maxBatchPeriod equals the time after which the stall check reports a change as ignored.
const maxBatchPeriod = 5 * time.Minute

// Batch returns an event handler that is like h, but lets some events wait for up to period, so
// that one reconcile covers several events.
//
// mayWait selects the updates that wait. It must not block. Other updates, creations and deletions
// enqueue their keys immediately. If mayWait is nil, all of these events wait. The initial list and
// resyncs never wait.
//
// The wait starts with the key's first batched event, and later events never extend it. It ends
// early if the key is reconciled for any other reason. Batched events keep their priority, and
// appear among the triggers of the reconcile. They never make a key count as a hot loop.
//
// period must be between 0 and 5 minutes. Otherwise the handler batches nothing, as with a period
// of 0, and [Queue.Validate] returns an error.
func (h EventHandler) Batch(period time.Duration, mayWait func(before, after metav1.Object) bool) EventHandler {
	if period < 0 || period > maxBatchPeriod {
		h.queue.invalidBatchPeriod.Store(&period)
		return h
	}
	h.batchPeriod = period
	h.mayWait = mayWait
	return h
}
