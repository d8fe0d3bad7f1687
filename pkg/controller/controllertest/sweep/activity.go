package sweep

import (
	"sync"
	"time"
)

// activity tells for how long a run has been silent. A request that has been seen since the latest change does not end the
// silence, because many controllers poll, or retry in vain.
type activity struct {
	mu       sync.Mutex
	latest   time.Time
	inFlight int
	seen     map[string]bool
}

// noteChange notes something that the controller may act on, such as a changed object or the end of a fault.
func (a *activity) noteChange() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.latest, a.seen = time.Now(), map[string]bool{}
}

// noteRequest notes a request, which lasts until done is called.
func (a *activity) noteRequest(methodAndPath string) (done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.seen[methodAndPath] {
		return func() {}
	}
	a.seen[methodAndPath] = true
	a.inFlight++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.inFlight--
		a.latest = time.Now()
	}
}

func (a *activity) silence() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.inFlight > 0 {
		return 0
	}
	return time.Since(a.latest)
}
