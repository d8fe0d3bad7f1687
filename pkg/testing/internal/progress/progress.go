// Package progress reports at regular intervals that a long operation is still running.
package progress

import (
	"sync"
	"time"
)

const interval = 15 * time.Second

// Start calls report every 15 seconds in a new goroutine. The returned function stops the calls and
// waits for the goroutine to exit. The caller must call stop exactly once.
func Start(report func()) (stop func()) {
	stopped := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(interval):
				report()
			}
		}
	})
	return func() {
		close(stopped)
		reporting.Wait()
	}
}
