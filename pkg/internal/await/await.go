// Package await waits for a delay or for a condition, and gives up when a context is canceled.
package await

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// Delay waits for delay and returns true. It returns false early if ctx is canceled.
func Delay(ctx context.Context, delay time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(delay):
		return true
	}
}

// Condition calls condition every 20 milliseconds until condition returns true, and then returns
// true. Condition returns false if ctx is canceled first.
func Condition(ctx context.Context, condition func() bool) bool {
	err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(context.Context) (bool, error) {
		return condition(), nil
	})
	return err == nil && ctx.Err() == nil
}
