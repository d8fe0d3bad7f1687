package controller

import (
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// maxBatchPeriod equals the time after which the manager reports a change as ignored.
const maxBatchPeriod = 5 * time.Minute

// Batch returns an event handler that is like h, but lets some events wait for up to period, so
// that one reconcile covers several events. h must come from one of the queue's Enqueue methods.
//
// mayWait selects the updates that wait. It must not block. Other updates, creations and deletions
// enqueue their keys immediately. If mayWait is nil, all of these events wait. The initial list and
// resyncs never wait.
//
// The wait starts with the key's first batched event, and later events never extend it. It ends
// early if the key is reconciled for any other reason. Batched events keep their priority, and
// appear among the triggers of the reconcile. They never make a key count as a hot loop.
//
// [Queue.Validate] returns an error if h has another origin, or if period is not between 0 and 5
// minutes. A period of 0 batches nothing.
func (q *Queue) Batch(h cache.ResourceEventHandler, period time.Duration,
	mayWait func(before, after metav1.Object) bool) cache.ResourceEventHandler {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch batching, _ := h.(handler); {
	case batching.queue != q || batching.batchPeriod != 0:
		q.batchErr = fmt.Errorf("controller %s: Batch: pass the result of one of this queue's Enqueue methods, and wrap it afterward", q.Name)
	case period < 0 || period > maxBatchPeriod:
		q.batchErr = fmt.Errorf("controller %s: Batch: the period is %v: want 0 to %v", q.Name, period, maxBatchPeriod)
	default:
		batching.batchPeriod, batching.mayWait = period, mayWait
		return batching
	}
	return h
}
