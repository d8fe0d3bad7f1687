package staleness

import (
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// deletionLog records the deletions that a watch delivers during a comparison. A store does not
// show whether a missing object was deleted or has never arrived. It is safe for concurrent use.
type deletionLog struct {
	mu          sync.Mutex
	comparisons int
	versions    Versions
}

// start makes the log record deletions, until stop has been called as often as start.
func (l *deletionLog) start() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.comparisons++; l.comparisons == 1 {
		l.versions = Versions{}
	}
}

func (l *deletionLog) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.comparisons--; l.comparisons == 0 {
		l.versions = nil
	}
}

func (l *deletionLog) record(deleted metav1.Object) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.comparisons > 0 {
		l.versions[cache.MetaObjectToName(deleted)] = deleted.GetResourceVersion()
	}
}

// versionOf returns the resourceVersion at which an object was deleted, or "".
func (l *deletionLog) versionOf(key cache.ObjectName) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.versions[key]
}
