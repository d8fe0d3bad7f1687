package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/util/workqueue"
)

func TestSimulateOutage(t *testing.T) {
	// This limiter retries at 1, 3, 7, 15, 25 and 35 seconds.
	for outage, want := range map[time.Duration]recovery{
		4 * time.Second:  {delay: 3 * time.Second, retries: 3},
		7 * time.Second:  {delay: 0, retries: 3},
		26 * time.Second: {delay: 9 * time.Second, retries: 6},
	} {
		limiter := workqueue.NewTypedItemExponentialFailureRateLimiter[string](time.Second, 10*time.Second)
		if got := simulateOutage(limiter, outage); got != want {
			t.Errorf("an outage of %s: got %+v, want %+v", outage, got, want)
		}
	}
}

// The README says that client-go's backoff can last another 1000 seconds, and Steadwatch's or a capped one 30.
func TestLongestOutageShowsWhatTheREADMESays(t *testing.T) {
	var out strings.Builder
	compareOutages(&out)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	last := lines[len(lines)-1]

	const format = "After %d min of outage, Steadwatch recovers in %d s (%d retries) client-go in %d s (%d retries) " +
		"client-go, capped, in %d s"
	var minutes, ours, retries, stock, capped int
	if _, err := fmt.Sscanf(last, format, &minutes, &ours, &retries, &stock, &retries, &capped); err != nil {
		t.Fatalf("got %q, want the format %q: %v", last, format, err)
	}
	if ours > 30 || capped > 30 || stock < 300 || stock > 1000 {
		t.Errorf("got %q, want at most 30 s with a cap, and 300 to 1000 s for client-go's default", last)
	}
}
