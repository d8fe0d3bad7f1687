package controlplane

import (
	"log"
	"sync"
	"time"
)

const progressInterval = 15 * time.Second

// announce says what is being done, at once and then every progressInterval, until done is called.
func announce(out *log.Logger, what string) (done func()) {
	out.Print(what)
	start, stop := time.Now(), make(chan struct{})
	var repeating sync.WaitGroup
	repeating.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(progressInterval):
				out.Printf("still %s, for %.0f s", what, time.Since(start).Seconds())
			}
		}
	})
	return func() {
		close(stop)
		repeating.Wait()
	}
}
