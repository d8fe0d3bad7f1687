package hotloop

import (
	"math/rand/v2"
	"time"
)

const (
	minDelay = 2 * time.Second
	maxDelay = 30 * time.Second
	// delayPerKey limits all suspected keys together to about five reconciles per second, given
	// that each delay is followed by two reconciles. This matches client-go's default limit of five
	// requests per second.
	delayPerKey = 400 * time.Millisecond
	// maxJitter is the maximum random time that is added to a delay, so that the delay is not a
	// whole number of seconds. A metav1.Time changes once per second. Without jitter, the two
	// reconciles after each delay could keep falling into different seconds, and a key that writes
	// a metav1.Time would stay suspected.
	maxJitter = 500 * time.Millisecond
)

// Delay returns how long to delay a key that is suspected of a hot loop. suspectedKeys is the
// number of suspected keys in the queue, and more keys result in a longer delay. The result is
// between 2 and 30 seconds, and includes random jitter. Unlike a backoff, the delay does not grow
// over time, so a controller that is wrongly suspected still makes progress.
func Delay(suspectedKeys int) time.Duration {
	delay := max(minDelay, time.Duration(suspectedKeys)*delayPerKey)
	return min(delay, maxDelay-maxJitter) + rand.N(maxJitter)
}
