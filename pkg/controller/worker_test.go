package controller

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"
)

// countResults returns how many reconciles of a key ended with the given result.
func countResults(q *Queue, key cache.ObjectName, result OutcomeType) (count int) {
	for _, o := range q.Recent() {
		if o.Key == key && o.Type == result {
			count++
		}
	}
	return count
}

func TestPanicAndTimeoutAffectOnlyTheirKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hanging := key("a", "hanging")
		panicking := key("a", "panicking")
		slow := key("a", "slow")
		healthy := key("a", "healthy")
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

		// The only worker gives up on the hanging key after 31 seconds, and the slow key takes one more.
		advance(32 * time.Second)
		if got := countResults(q, healthy, OutcomeSuccess); got != 1 {
			t.Errorf("got %d successes for the healthy key, want 1", got)
		}
		advance(time.Minute)
		if got := countResults(q, panicking, OutcomePanic); got < 2 {
			t.Errorf("got %d panics, want at least 2: the key is retried", got)
		}
		if got := countResults(q, slow, OutcomeTimeout); got < 2 {
			t.Errorf("got %d timeouts, want at least 2: the key is retried", got)
		}
	})
}

// A nil pointer is a non-nil error whose methods panic.
func TestNilPointerErrorCountsAsPanic(t *testing.T) {
	q := newQueue(t, Options{})
	q.Add(key("a", "web"))

	q.ProcessNextItem(t.Context(), returning((*apierrors.StatusError)(nil)))

	if got := q.Recent()[0]; got.Type != OutcomePanic || got.ConsecutiveFailures != 1 {
		t.Errorf("got result %s and %d failures, want %s and 1", got.Type, got.ConsecutiveFailures, OutcomePanic)
	}
}

// Between a failed reconcile and its backoff, a key must never appear as Idle or be missing from
// the entries.
func TestFailedKeyGoesFromProcessingToDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // on a real clock, the backoff could end before the last check
		var q *Queue
		var stateInCallback KeyState
		q = newQueue(t, Options{OnReconcile: func(Outcome) { stateInCallback = q.Entries()[0].State }})
		q.Add(key("a", "web"))

		q.ProcessNextItem(t.Context(), returning(errors.New("connection refused")))

		if stateInCallback != StateProcessing {
			t.Errorf("got state %s during OnReconcile, want %s", stateInCallback, StateProcessing)
		}
		if got := q.Entries()[0].State; got != StateDelayed {
			t.Errorf("got state %s after the reconcile, want %s", got, StateDelayed)
		}
	})
}

func TestShutdownWaitsForRunningReconcilesButNotForQueuedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue("test", Options{Workers: 1})
		for n := range 100 {
			q.Add(key("a", strconv.Itoa(n)))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond) // during the second reconcile
		defer cancel()

		start := time.Now()
		err := q.Run(ctx, func(context.Context, cache.ObjectName) (Result, error) {
			time.Sleep(time.Second)
			return Result{}, nil
		})

		if err != nil {
			t.Errorf("Run returned %v, want nil", err)
		}
		if reconciles, took := len(q.Recent()), time.Since(start); reconciles != 2 || took != 2*time.Second {
			t.Errorf("got %d reconciles in %s, want 2 in 2s", reconciles, took)
		}
	})
}

func TestLoggedErrorIsBoundedAndEscaped(t *testing.T) {
	var log strings.Builder
	logger := textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&log)))
	q := newQueue(t, Options{})
	q.Add(key("a", "web"))
	err := errors.New("first\r\x1b[2K\nsecond" + strings.Repeat("x", 40_000))

	q.ProcessNextItem(klog.NewContext(t.Context(), logger), returning(err))

	got := log.String()
	if len(got) > 10_000 {
		t.Errorf("logged %d bytes, want at most 10,000", len(got))
	}
	if strings.ContainsAny(got, "\r\x1b") {
		t.Errorf("logged %.300q, want no carriage return or escape character", got)
	}
	if !strings.Contains(got, "second") {
		t.Errorf("logged %.300q, want the second line of the error too", got)
	}
}

func TestLargestTimeoutMeansNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue("", Options{Workers: 1, ReconcileTimeout: math.MaxInt64})
		q.Add(cache.ObjectName{Name: "a"})
		q.Add(cache.ObjectName{Name: "b"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var started atomic.Int32
		err := q.Run(ctx, func(context.Context, cache.ObjectName) (Result, error) {
			started.Add(1)
			<-ctx.Done()
			return Result{}, nil
		})
		if got := started.Load(); got != 1 || err != nil {
			t.Errorf("got %d concurrent reconciles and the error %v, want 1 and no error", got, err)
		}
	})
}

func TestAddAfterShutDownKeepsNothing(t *testing.T) {
	q, key := NewQueue("", Options{}), cache.ObjectName{Name: "a"}
	q.ShutDown()
	q.Add(key)
	q.AddAfter(key, time.Second)
	q.AddRateLimited(key)
	if entries, requeues := q.Entries(), q.NumRequeues(key); len(entries) > 0 || requeues > 0 {
		t.Errorf("got the entries %v and %d requeues, want none", entries, requeues)
	}
}
