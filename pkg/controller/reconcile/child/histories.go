package child

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// revertHistories holds the revertHistory of each child, and at most maxHistoryBytes in total. It
// is safe for concurrent use.
//
// If the histories grow too large, it drops the largest one. With an LRU cache, a few large
// histories would displace thousands of usual ones.
type revertHistories struct {
	mu          sync.Mutex
	byChild     map[types.UID]storedHistory
	bytes       int       // the sum over byChild
	nextCleanup time.Time // when set next looks for expired histories
}

type storedHistory struct {
	history revertHistory
	bytes   int
	expires time.Time // when the last record of the history expires
}

// get returns the history of child, or an empty history. The result must not be modified.
func (r *revertHistories) get(child types.UID) revertHistory {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byChild[child].history
}

// set replaces the history of child. An empty history takes no memory.
func (r *revertHistories) set(child types.UID, h revertHistory) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropLocked(child)
	if len(h.byField) == 0 {
		return
	}
	stored := storedHistory{history: h, bytes: estimateBytes(h)}
	for _, f := range h.byField {
		if f.expires.After(stored.expires) {
			stored.expires = f.expires
		}
	}
	r.byChild[child] = stored
	r.bytes += stored.bytes

	if time.Now().After(r.nextCleanup) {
		r.dropExpiredLocked()
	}
	if r.bytes > maxHistoryBytes {
		r.dropLargestLocked() // this frees at least as much as h has added
	}
}

func (r *revertHistories) dropExpiredLocked() {
	now := time.Now()
	for child, stored := range r.byChild {
		if now.After(stored.expires) {
			r.dropLocked(child)
		}
	}
	r.nextCleanup = now.Add(time.Minute)
}

func (r *revertHistories) dropLargestLocked() {
	var largest types.UID
	largestBytes := 0
	for child, stored := range r.byChild {
		if stored.bytes > largestBytes {
			largest = child
			largestBytes = stored.bytes
		}
	}
	r.dropLocked(largest)
}

func (r *revertHistories) dropLocked(child types.UID) {
	r.bytes -= r.byChild[child].bytes
	delete(r.byChild, child)
}

// estimateBytes returns roughly how much memory h takes.
func estimateBytes(h revertHistory) int {
	const (
		bytesPerChild = 1000 // the smallest map, and the entry in byChild
		bytesPerField = 200  // an entry in byField without its strings, if the map is half full
	)
	bytes := bytesPerChild
	for field, f := range h.byField {
		bytes += bytesPerField + len(field) + len(f.manager)
	}
	return bytes
}
