package manager

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// waitFor waits until the given channel is closed, and then returns true. It returns false if ctx
// is canceled first.
func waitFor(ctx context.Context, closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	case <-ctx.Done():
		return false
	}
}

// poll calls condition every 20 milliseconds until it returns true, and then returns true. It
// returns false if ctx is canceled first.
func poll(ctx context.Context, condition func() bool) bool {
	err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(context.Context) (bool, error) {
		return condition(), nil
	})
	// Check ctx again, because PollUntilContextCancel calls condition once even if ctx is already
	// canceled.
	return err == nil && ctx.Err() == nil
}

// withCancelAfter returns a context derived from parent that is also canceled when the other
// context is canceled.
func withCancelAfter(parent, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	stopWatching := context.AfterFunc(other, cancel)
	return ctx, func() {
		stopWatching()
		cancel()
	}
}
