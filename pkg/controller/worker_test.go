package controller

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
)

// run runs q until the test ends, and then waits for Run to return. The clock of a synctest bubble stops with its
// test, so a reconcile that still waited for its deadline would never end.
func run(t *testing.T, q *Queue, reconcile ReconcileFunc) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := q.Run(t.Context(), reconcile); err != nil {
			t.Errorf("Run returned %v, want nil", err)
		}
	})
	t.Cleanup(running.Wait)
}

// advance lets fake time pass, and waits for all that happens at the last instant.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// countResults returns how many reconciles of a key have had a result.
func countResults(q *Queue, key cache.ObjectName, result ResultType) (count int) {
	for _, o := range q.Recent() {
		if o.Key == key && o.Result == result {
			count++
		}
	}
	return count
}

func TestPanicAndTimeoutAffectOnlyTheirKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hanging, panicking, slow, healthy := key("a", "hanging"), key("a", "panicking"), key("a", "slow"), key("a", "healthy")
		q := NewQueue("test", Options{Workers: 1, ReconcileTimeout: time.Second})
		for _, k := range []cache.ObjectName{hanging, panicking, slow, healthy} {
			q.Add(k)
		}
		run(t, q, func(ctx context.Context, k cache.ObjectName) (Result, error) {
			switch k {
			case hanging: // ignores its deadline
				<-t.Context().Done()
			case panicking:
				panic("bug")
			case slow:
				<-ctx.Done()
				return Result{}, ctx.Err()
			}
			return Result{}, nil
		})

		advance(time.Minute) // the only worker gives up on the hanging key after 31 seconds

		if got := countResults(q, healthy, ResultSuccess); got != 1 {
			t.Errorf("got %d successes for the healthy key, want 1", got)
		}
		if got := countResults(q, panicking, ResultPanic); got < 2 {
			t.Errorf("got %d panics, want at least 2: the key is retried", got)
		}
		if got := countResults(q, slow, ResultTimeout); got < 2 {
			t.Errorf("got %d timeouts, want at least 2: the key is retried", got)
		}
	})
}
