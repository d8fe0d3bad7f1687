package controlplane

import (
	"log"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/internal/progress"
)

// logProgress logs the given description of an operation immediately, and repeats it with the
// elapsed time every 15 seconds. The caller must call done when the operation ends.
func logProgress(out *log.Logger, what string) (done func()) {
	out.Print(what)
	start := time.Now()
	return progress.Start(func() { out.Printf("still %s (%.0fs elapsed)", what, time.Since(start).Seconds()) })
}
