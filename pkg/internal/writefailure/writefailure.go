// Package writefailure records in the context of a reconcile whether one of its writes has failed.
// The queue creates the record, and package child uses it to refuse a Prune after a failed write.
package writefailure

import (
	"context"
	"sync/atomic"
)

type contextKey struct{}

// Track returns a copy of ctx in which no write has failed yet. Each reconcile gets such a context,
// so that a failure never outlives its reconcile.
func Track(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, new(atomic.Bool))
}

// IsTracked reports whether ctx is derived from the result of Track.
func IsTracked(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }

// Record records that a write has failed. It has no effect unless IsTracked is true.
func Record(ctx context.Context) {
	if hasFailed, ok := ctx.Value(contextKey{}).(*atomic.Bool); ok {
		hasFailed.Store(true)
	}
}

// HasOccurred reports whether Record was called since Track.
func HasOccurred(ctx context.Context) bool {
	hasFailed, ok := ctx.Value(contextKey{}).(*atomic.Bool)
	return ok && hasFailed.Load()
}
