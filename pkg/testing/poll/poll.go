// Package poll lets a test wait for a condition in real time. Tests that use neither subprocesses
// nor sockets should use testing/synctest instead.
package poll

import (
	"testing"
	"time"
)

const (
	// The interval between two checks is a tenth of the elapsed time, clamped to these bounds. This
	// way a short wait ends promptly, and a long wait takes little CPU time away from the code
	// under test.
	minInterval = 20 * time.Millisecond
	maxInterval = 500 * time.Millisecond
	// defaultTimeout limits how long a failing test runs. It is far longer than a busy machine
	// needs, because it is not meant to test speed.
	defaultTimeout = 2 * time.Minute
)

// Eventually calls check repeatedly on the test's goroutine until check returns nil. After two
// minutes, it calls t.Fatalf with the last error. The what argument describes the awaited condition
// in the failure message. The error from check should state the actual and the expected value:
//
//	poll.Eventually(t, "the rollout", func() error {
//		if got := readyReplicas(); got != 3 {
//			return fmt.Errorf("got %d ready replicas, want 3", got)
//		}
//		return nil
//	})
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	EventuallyWithin(t, defaultTimeout, what, check)
}

// EventuallyWithin is like [Eventually], but uses the given timeout instead of two minutes.
func EventuallyWithin(t testing.TB, timeout time.Duration, what string, check func() error) {
	t.Helper()
	start := time.Now()
	for {
		err := check()
		if err == nil {
			return
		}
		waited := time.Since(start)
		if waited > timeout {
			t.Fatalf("waited %s for %s: %v", timeout, what, err)
		}
		time.Sleep(min(max(waited/10, minInterval), maxInterval))
	}
}
