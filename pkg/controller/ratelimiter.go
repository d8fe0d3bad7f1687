package controller

import (
	"math/rand/v2"
	"time"

	"k8s.io/client-go/util/workqueue"
)

// The first and the longest delay of the default Options.RateLimiter.
const (
	DefaultBaseDelay = 100 * time.Millisecond
	DefaultMaxDelay  = 30 * time.Second
)

// NewCappedRateLimiter returns a rate limiter with per-key exponential backoff. The delay starts at
// baseDelay and doubles after each failure, up to maxDelay. Random jitter shortens each delay by up
// to half, so that keys that failed together are not retried together. No delay exceeds maxDelay.
//
// Unlike client-go's default rate limiter, it does not include a token bucket that all keys share.
// With such a bucket, the delay grows without limit as more keys fail.
//
// The rate limiter works with any typed workqueue, including controller-runtime's. It is safe for
// concurrent use.
func NewCappedRateLimiter[T comparable](baseDelay, maxDelay time.Duration) workqueue.TypedRateLimiter[T] {
	return jitterRateLimiter[T]{workqueue.NewTypedItemExponentialFailureRateLimiter[T](baseDelay, maxDelay)}
}

// jitterRateLimiter wraps a rate limiter and randomly shortens each delay by up to half.
type jitterRateLimiter[T comparable] struct{ workqueue.TypedRateLimiter[T] }

func (r jitterRateLimiter[T]) When(key T) time.Duration {
	backoff := r.TypedRateLimiter.When(key)
	jitter := time.Duration(rand.Float64() * float64(backoff) / 2)
	return backoff - jitter
}
