package controller

import (
	"math/rand/v2"
	"time"

	"k8s.io/client-go/util/workqueue"
)

// The bounds of a Queue's default backoff. client-go's default goes from 5 ms to 1000 s.
const (
	DefaultBaseDelay = 100 * time.Millisecond
	DefaultMaxDelay  = 30 * time.Second
)

// NewCappedRateLimiter returns exponential backoff for each key, doubling from baseDelay up to maxDelay. Jitter
// shortens each delay by up to half, so keys that failed together are not retried together, and no delay exceeds
// maxDelay. It works with any typed workqueue, including controller-runtime's, and is safe for concurrent use.
//
// Unlike client-go's default it has no token bucket over all keys, whose delay grows with their number without bound.
func NewCappedRateLimiter[T comparable](baseDelay, maxDelay time.Duration) workqueue.TypedRateLimiter[T] {
	return jitterRateLimiter[T]{workqueue.NewTypedItemExponentialFailureRateLimiter[T](baseDelay, maxDelay)}
}

// jitterRateLimiter shortens each delay of another rate limiter by up to half.
type jitterRateLimiter[T comparable] struct{ workqueue.TypedRateLimiter[T] }

func (r jitterRateLimiter[T]) When(key T) time.Duration {
	backoff := r.TypedRateLimiter.When(key)
	jitter := time.Duration(rand.Float64() * float64(backoff) / 2)
	return backoff - jitter
}
