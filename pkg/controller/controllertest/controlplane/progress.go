package controlplane

import (
	"log"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/internal/progress"
)

// logProgress logs what is being done, at once and then every 15 seconds, until done is called.
func logProgress(out *log.Logger, what string) (done func()) {
	out.Print(what)
	start := time.Now()
	return progress.Start(func() { out.Printf("still %s, for %.0f s", what, time.Since(start).Seconds()) })
}
