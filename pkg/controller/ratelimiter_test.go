package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

// The jitter cannot be seeded, so the bounds in this file hold for every value of it, unless a comment says otherwise.

// This test covers the third fault in the README. It measures how long an object that failed
// throughout an outage waits after the outage ends.
func TestBackoffAfterAnOutage(t *testing.T) {
	const outage = 22 * time.Minute // just after client-go's backoff has reached its cap of 1000 seconds
	type queue = workqueue.TypedRateLimitingInterface[cache.ObjectName]
	tests := []struct {
		name             string
		newQueue         func() queue
		wantMin, wantMax time.Duration
	}{
		{
			name: "client-go's default waits for over 16 minutes",
			newQueue: func() queue {
				return workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
			},
			wantMin: 16 * time.Minute,
			wantMax: 1000 * time.Second,
		},
		{
			name:     "our queue waits for at most 30 seconds",
			newQueue: func() queue { return NewQueue("test", Options{}) },
			wantMax:  30 * time.Second,
		},
		{
			name: "our rate limiter in client-go's queue waits for at most 30 seconds",
			newQueue: func() queue {
				return workqueue.NewTypedRateLimitingQueue(NewCappedRateLimiter[cache.ObjectName](DefaultBaseDelay, DefaultMaxDelay))
			},
			wantMax: 30 * time.Second,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := test.newQueue()
				defer q.ShutDown()
				endOfOutage := time.Now().Add(outage)

				q.Add(key("a", "web"))
				for {
					k, _ := q.Get()
					if !time.Now().Before(endOfOutage) {
						break
					}
					q.AddRateLimited(k)
					q.Done(k)
				}

				if got := time.Since(endOfOutage); got < test.wantMin || got > test.wantMax {
					t.Errorf("the first retry came %s after the outage, want %s to %s", got, test.wantMin, test.wantMax)
				}
			})
		})
	}
}

// client-go's default has a token bucket over all keys, so it delays even a first retry if many keys fail together.
func TestFirstRetryDoesNotDependOnTheNumberOfFailingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the bucket refills with time
		longestDelay := func(limiter workqueue.TypedRateLimiter[int]) (longest time.Duration) {
			for k := range 10_000 {
				longest = max(longest, limiter.When(k))
			}
			return longest
		}

		if got := longestDelay(workqueue.DefaultTypedControllerRateLimiter[int]()); got < 16*time.Minute {
			t.Errorf("client-go's longest delay is %s, want over 16 minutes", got)
		}
		if got := longestDelay(NewCappedRateLimiter[int](DefaultBaseDelay, DefaultMaxDelay)); got > DefaultBaseDelay {
			t.Errorf("our longest delay is %s, want at most %s", got, DefaultBaseDelay)
		}
	})
}

func TestRunRetriesWithCappedBackoffUntilSuccess(t *testing.T) {
	const failures = 13 // the backoff reaches its cap with the tenth
	tests := []struct {
		name string
		err  error
	}{
		{"transient error", errors.New("connection refused")},
		// AlreadyExists is retried, because it might hide another error, such as a failed status
		// update.
		{"AlreadyExists", apierrors.NewAlreadyExists(schema.GroupResource{}, "web")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := NewQueue("test", Options{})
				q.AddWithPriority(key("a", "web"), PriorityHigh)
				run(t, q, func(context.Context, cache.ObjectName) (Result, error) {
					if len(q.Recent()) < failures {
						return Result{}, test.err
					}
					return Result{}, nil
				})

				advance(10 * time.Minute)

				outcomes := q.Recent()
				if len(outcomes) != failures+1 {
					t.Fatalf("got %d reconciles, want %d failures and one success", len(outcomes), failures)
				}
				lastDelay := outcomes[failures].StartTime.Sub(outcomes[failures-1].StartTime)
				if lastDelay < 15*time.Second || lastDelay > 30*time.Second {
					t.Errorf("the last delay was %s, want 15s to 30s", lastDelay)
				}
			})
		})
	}
}

func TestDelayStaysWithinBoundsAfterManyFailures(t *testing.T) {
	limiter := NewCappedRateLimiter[string](DefaultBaseDelay, DefaultMaxDelay)
	for failure := range 2000 { // enough to overflow both an int64 and a float64 by doubling
		if got := limiter.When("web"); got <= 0 || got > DefaultMaxDelay {
			t.Fatalf("got a delay of %s after failure %d, want more than 0 and at most %s",
				got, failure+1, DefaultMaxDelay)
		}
	}
}

func TestJitterSpreadsTheRetriesOfKeysThatFailedTogether(t *testing.T) {
	limiter := NewCappedRateLimiter[int](DefaultBaseDelay, DefaultMaxDelay)
	retriesBySecond := map[time.Duration]int{}
	for k := range 2000 {
		for range 10 { // up to the cap
			limiter.When(k)
		}
		retriesBySecond[limiter.When(k).Truncate(time.Second)]++
	}

	// The retries are spread over 15 seconds, with 133 per second on average. The chance of more
	// than 300 in any second is less than 1 in 10^30.
	for second, got := range retriesBySecond {
		if got > 300 {
			t.Errorf("got %d of 2,000 retries in the second after %s, want at most 300", got, second)
		}
	}
}
