package sweep

import (
	"testing"
	"testing/synctest"
	"time"
)

// A controller that polls a system with a slow state can be held up all the time.
func TestHeldUpControllerBecomesIdleAfterTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const settle, timeout = 2 * time.Second, 15 * time.Second
		a := &activity{timeout: timeout}
		for change := range 2 {
			a.noteChange()
			start := time.Now()
			for !a.isIdleFor(settle) && time.Since(start) < 3*timeout {
				time.Sleep(time.Second)
				a.discount(time.Second)
			}
			if got := time.Since(start); got != timeout+settle {
				t.Errorf("after change %d: got a wait of %s, want %s", change+1, got, timeout+settle)
			}
		}
	})
}
