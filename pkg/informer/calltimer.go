package informer

import (
	"fmt"
	"sync/atomic"
	"time"
)

// callTimeout is how long one call of a transform or an index function may take before the cache is reported as stale.
const callTimeout = 10 * time.Second

// callTimer notices that a function of the user does not return. It times one call at a time.
type callTimer struct {
	since atomic.Int64 // in Unix nanoseconds, or 0 between calls
}

func (t *callTimer) start() { t.since.Store(time.Now().UnixNano()) }
func (t *callTimer) stop()  { t.since.Store(0) }

// err returns an error about the named function if the current call has taken too long.
func (t *callTimer) err(function string) error {
	if since := t.since.Load(); since != 0 && time.Since(time.Unix(0, since)) > callTimeout {
		return fmt.Errorf("%s has not returned for more than %v, and blocks the cache", function, callTimeout)
	}
	return nil
}
