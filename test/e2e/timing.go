package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"
)

// This file holds the helpers with which long tests measure time on the real clock.

// TimeUntil returns how long it takes until check returns nil, or the last error once limit has passed. It polls less
// often than package poll, because dozens of callers wait at once and for minutes.
func TimeUntil(limit time.Duration, check func() error) (time.Duration, error) {
	for start := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		err := check()
		if took := time.Since(start); err == nil || took > limit {
			return took, err
		}
	}
}

// Await returns how long it takes until check returns nil. It ends the test after five minutes.
func Await(t testing.TB, what string, check func() error) time.Duration {
	t.Helper()
	took, err := TimeUntil(5*time.Minute, check)
	if err != nil {
		t.Fatalf("waited %s for %s: %v", Seconds(took), what, err)
	}
	return took
}

func Seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func Median[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }

// IsReady returns a check for Await that passes once /readyz at this address responds with "ok".
func IsReady(healthAddress string) func() error {
	return func() error { return Equal(HTTPGet("http://"+healthAddress+"/readyz"), "ok") }
}
