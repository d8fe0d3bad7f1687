package sweep

import (
	"context"
	"sync"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/await"
)

const (
	pollInterval = 50 * time.Millisecond
	// briefIdle is how long the cluster must be idle if its state is already known to be correct.
	briefIdle = 250 * time.Millisecond
)

// activity tracks how long the controller and the cluster have been idle. Object changes and
// requests reset the idle time. A repeated request does not reset it unless something changed in
// between, because many controllers poll or retry forever.
type activity struct {
	timeout time.Duration // Scenario.Timeout

	mu       sync.Mutex
	latest   time.Time
	inFlight int
	seen     map[string]bool // method and path of each request since the last change
	heldUp   time.Duration   // the sum of the discounts since the last change
}

// noteChange resets the idle time. It is called for every event that the controller might react to,
// such as an object change or the end of a fault.
func (a *activity) noteChange() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.latest = time.Now()
	a.seen = map[string]bool{}
	a.heldUp = 0
}

// noteRequest records the start of a request. The caller must call done when the request finishes.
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

// discount subtracts from the idle time a period for which the sweep has held up the controller.
// It subtracts at most a.timeout between two changes. A controller that polls can be held up all
// the time, and would otherwise never become idle.
func (a *activity) discount(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	d = min(d, time.Since(a.latest), a.timeout-a.heldUp)
	a.heldUp += d
	a.latest = a.latest.Add(d)
}

// isIdleFor reports whether no request is in flight and there has been no activity for at least d.
func (a *activity) isIdleFor(d time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.inFlight == 0 && time.Since(a.latest) >= d
}

// waitFor polls condition until it returns true or an error. It gives up and returns false once the
// cluster has been idle for a.timeout. Counting only idle time prevents failures on slow machines.
// If the cluster never becomes idle, waitFor gives up after three times a.timeout.
func (a *activity) waitFor(ctx context.Context, condition func() (bool, error)) (bool, error) {
	for start := time.Now(); ; {
		waited := time.Since(start)
		isLastTry := (waited > a.timeout && a.isIdleFor(a.timeout)) || waited > 3*a.timeout
		if isTrue, err := condition(); isTrue || err != nil || isLastTry {
			return isTrue, err
		}
		if err := sleep(ctx, min(pollInterval+waited/10, time.Second)); err != nil {
			return false, err
		}
	}
}

// sleep waits for the duration d. If ctx is canceled first, sleep returns the cause of the
// cancellation.
func sleep(ctx context.Context, d time.Duration) error {
	await.Delay(ctx, d)
	return context.Cause(ctx)
}
