// Package progress reports at regular intervals that a long operation is still running.
package progress

import (
	"context"
	"sync"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/await"
)

const interval = 15 * time.Second

// Start calls report every 15 seconds in a new goroutine. The returned function stops the calls and
// waits for the goroutine to exit. The caller must call stop exactly once.
func Start(report func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for await.Delay(ctx, interval) {
			report()
		}
	})
	return func() {
		cancel()
		reporting.Wait()
	}
}
