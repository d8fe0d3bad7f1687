package hotloop

import (
	"math/rand/v2"
	"time"
)

const (
	minDelay = 2 * time.Second
	maxDelay = 30 * time.Second
	// delayPerKey gives all suspected keys together about five reconciles a second, because two
	// reconciles follow each delay. Five requests a second is client-go's default limit.
	delayPerKey = 400 * time.Millisecond
	// maxJitter keeps the delay from being a whole number of seconds. Otherwise a key that writes
	// a metav1.Time could be reconciled just before and just after a new second, again and again.
	maxJitter = 500 * time.Millisecond
)

// Delay returns how long a suspected key waits while that many keys of its queue are suspected. The
// result is between 2 and 30 seconds, and includes random jitter. It does not grow with time, so a
// controller that is mistaken for a loop keeps advancing.
func Delay(suspectedKeys int) time.Duration {
	delay := max(minDelay, time.Duration(suspectedKeys)*delayPerKey)
	return min(delay, maxDelay-maxJitter) + rand.N(maxJitter)
}
