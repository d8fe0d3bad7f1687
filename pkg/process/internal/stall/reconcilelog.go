package stall

import (
	"iter"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// restartDelay is how long reconciles must hang before liveness fails. It lets the alerts fire
// first, because a restart resets the metrics.
const restartDelay = 4 * time.Minute

// ReconcileLog records which spec of each object was reconciled. It is safe for concurrent use.
type ReconcileLog struct {
	mu      sync.Mutex
	records map[cache.ObjectName]record
	lastEnd time.Time // when the latest reconcile ended
}

type record struct {
	since    time.Time // see Object.Since
	isBehind bool      // Observe has seen a spec that has not been reconciled

	// hasReturned is true if any reconcile of the key has returned. The next three fields identify
	// the spec that the latest such reconcile started with.
	hasReturned bool
	isDeleted   bool
	uid         types.UID
	generation  int64
}

// covers reports whether the spec of o has been reconciled. A reconcile can be ahead of the watch,
// because listers return the process's own writes.
func (r record) covers(o metav1.Object) bool {
	return r.hasReturned && r.uid == o.GetUID() && r.generation >= o.GetGeneration() && (r.isDeleted || o.GetDeletionTimestamp() == nil)
}

// NewReconcileLog returns a ReconcileLog for one controller.
func NewReconcileLog() *ReconcileLog { return &ReconcileLog{records: map[cache.ObjectName]record{}} }

// RecordReconcile records that a reconcile has ended. o is the object that was cached when the
// reconcile started. It is nil if there was no such object, or if the reconcile panicked.
func (l *ReconcileLog) RecordReconcile(o metav1.Object) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastEnd = time.Now()
	if o == nil {
		return
	}
	key := cache.MetaObjectToName(o)
	if r := l.records[key]; !r.covers(o) || r.generation != o.GetGeneration() {
		l.records[key] = record{
			hasReturned: true, isDeleted: o.GetDeletionTimestamp() != nil, uid: o.GetUID(), generation: o.GetGeneration(),
			since: l.lastEnd,
		}
	}
}

// Observe notes the time for each object that newly needs a reconcile, and forgets all objects that
// are not in the sequence. It iterates while no reconcile can be recorded, so the sequence must
// read the cache only then. Otherwise the reconcile of a new object could be forgotten.
func (l *ReconcileLog) Observe(objects iter.Seq[metav1.Object]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := make(map[cache.ObjectName]record, len(l.records))
	for o := range objects {
		key := cache.MetaObjectToName(o)
		r := l.records[key]
		if r.covers(o) {
			r.uid = o.GetUID() // shares the string with the cached version
			r.isBehind = false
		} else if !r.isBehind {
			r.isBehind = true
			r.since = time.Now()
		}
		kept[key] = r
	}
	l.records = kept
}

// NeedsReconcile returns the fields NeedsReconcile and Since of an [Object].
func (l *ReconcileLog) NeedsReconcile(o metav1.Object) (_ bool, since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.records[cache.MetaObjectToName(o)]
	if !r.covers(o) && !r.isBehind {
		return true, time.Now()
	}
	return !r.covers(o), r.since
}

// IsDeadlocked reports whether the reconciles of at least two objects hang, and no reconcile has
// ended since they started. An object counts only if its previous reconcile in this process has
// succeeded. Objects that never succeed therefore cause at most one restart.
func (l *ReconcileLog) IsDeadlocked(timeout time.Duration, entries func() []controller.Entry) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.lastEnd)-restartDelay <= timeout {
		return false
	}
	hanging := 0
	for _, e := range entries() {
		hasSucceeded := l.records[e.Key].hasReturned && e.Last.ConsecutiveFailures == 0
		if hasSucceeded && e.Hangs() && time.Since(e.Due) > restartDelay && e.Since.After(l.lastEnd) {
			hanging++
		}
	}
	return hanging >= 2
}
