// Package poll lets a test wait for a condition on the real clock. A test that needs no process and no socket uses
// testing/synctest instead.
package poll

import (
	"testing"
	"time"
)

const (
	// The interval between two checks is a tenth of the time that has passed, within these bounds.
	// A short wait thus ends promptly, and a long wait takes little CPU from what it waits for.
	minInterval = 20 * time.Millisecond
	maxInterval = 500 * time.Millisecond
	// defaultTimeout only bounds a test that fails. It is far longer than a busy machine needs, so it asserts no speed.
	defaultTimeout = 2 * time.Minute
)

// Eventually calls check on the test's goroutine until it returns nil. After two minutes it ends the test with what
// was awaited and the last error, which should say what check got and what it wants:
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

// EventuallyWithin is [Eventually] for a condition that may need more than two minutes.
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
