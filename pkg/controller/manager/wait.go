package manager

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// waitFor returns true once a channel is closed, or false if ctx is canceled first.
func waitFor(ctx context.Context, closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	case <-ctx.Done():
		return false
	}
}

// poll returns true as soon as condition does, or false if ctx is canceled first.
func poll(ctx context.Context, condition func() bool) bool {
	err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(context.Context) (bool, error) {
		return condition(), nil
	})
	return err == nil && ctx.Err() == nil // the first call of condition precedes any look at ctx
}

// withCancelAfter returns a child of parent that is also canceled once other is.
func withCancelAfter(parent, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	stopWatching := context.AfterFunc(other, cancel)
	return ctx, func() {
		stopWatching()
		cancel()
	}
}
