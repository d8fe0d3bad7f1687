package sweep

import (
	"context"
	"sync"
	"time"
)

const (
	pollInterval = 50 * time.Millisecond
	// briefIdle is how long the cluster has to be idle if its state is already known to be right.
	briefIdle = 250 * time.Millisecond
)

// activity measures how long a run has been idle. Repeating a request that has been sent since the
// latest change does not count as activity, because many controllers poll, or retry in vain.
type activity struct {
	timeout time.Duration // This is Scenario.Timeout.

	mu       sync.Mutex
	latest   time.Time
	inFlight int
	seen     map[string]bool // The requests since the latest change.
}

// noteChange records something that the controller may react to, such as a changed object or the
// end of a fault.
func (a *activity) noteChange() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.latest, a.seen = time.Now(), map[string]bool{}
}

// noteRequest records the start of a request. The caller has to call done at its end.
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

// isIdleFor reports whether there has been no activity for at least the given time.
func (a *activity) isIdleFor(d time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.inFlight == 0 && time.Since(a.latest) >= d
}

// waitFor polls a condition until it is true or returns an error. It gives up and returns false
// after the run has been idle for the timeout, so that a slow machine does not fail the run. If the
// run is never idle, it gives up after three times the timeout.
func (a *activity) waitFor(ctx context.Context, condition func() (bool, error)) (bool, error) {
	for start := time.Now(); ; {
		waited := time.Since(start)
		isLastTry := waited > a.timeout && a.isIdleFor(a.timeout) || waited > 3*a.timeout
		if isTrue, err := condition(); isTrue || err != nil || isLastTry {
			return isTrue, err
		}
		if err := sleep(ctx, min(pollInterval+waited/10, time.Second)); err != nil {
			return false, err
		}
	}
}
