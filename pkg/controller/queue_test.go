package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

func key(ns, name string) cache.ObjectName { return cache.NewObjectName(ns, name) }

func TestOrder(t *testing.T) {
	q := NewQueue("x", Options{Shares: map[Priority]int{High: 4}})
	defer q.ShutDown()
	for i := range 6 {
		q.AddWithPriority(key("big", fmt.Sprint("b", i)), Low)
		q.AddWithPriority(key("big", fmt.Sprint("u", i)), High)
	}
	q.AddWithPriority(key("small", "only"), High)
	q.AddWithPriority(key("big", "b5"), High)
	var got []string
	for q.Len() > 0 {
		k, _ := q.Get()
		got = append(got, k.Name)
		q.Done(k)
	}
	want := "[u0 only b0 u1 u2 u3 u4 b1 u5 b5 b2 b3 b4]"
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// Keys that have moved to a higher priority leave empty places behind, which must not use up the turns of the lower one.
func TestEmptyPlaces(t *testing.T) {
	q := NewQueue("x", Options{})
	defer q.ShutDown()
	for _, name := range []string{"0", "1", "2", "3", "waits"} {
		q.AddWithPriority(key("a", name), Low)
	}
	for i := range 8 {
		q.AddWithPriority(key("a", fmt.Sprint(i)), Normal)
	}
	var got []string
	for q.Len() > 0 {
		k, _ := q.Get()
		got = append(got, k.Name)
		q.Done(k)
	}
	if want := "[0 1 waits 2 3 4 5 6 7]"; fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestRetryIsCapped(t *testing.T) {
	// What is refused may have hidden another error, such as one of the status.
	for _, err := range []error{errors.New("away"), apierrors.NewAlreadyExists(schema.GroupResource{}, "a")} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			q := NewQueue("x", Options{})
			var at []time.Duration
			began := time.Now()
			go q.Run(ctx, func(context.Context, cache.ObjectName) (Result, error) {
				at = append(at, time.Since(began))
				if len(at) == 14 {
					return Result{}, nil
				}
				return Result{}, err
			})
			q.AddWithPriority(key("a", "a"), High)
			time.Sleep(10 * time.Minute)
			cancel()
			synctest.Wait()
			if len(at) != 14 || at[13]-at[12] > 30*time.Second || at[13]-at[12] < 15*time.Second {
				t.Error(err, at)
			}
		})
	}
}

func BenchmarkQueue(b *testing.B) {
	keys := make([]cache.ObjectName, 10000)
	for i := range keys {
		keys[i] = key(fmt.Sprint("ns-", i%100), fmt.Sprint("name-", i))
	}
	for name, q := range map[string]workqueue.TypedInterface[cache.ObjectName]{
		"ours": NewQueue("", Options{}), "client-go": workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]()),
	} {
		b.Run(name, func(b *testing.B) {
			for i := 0; i < b.N; i += len(keys) {
				for _, k := range keys {
					q.Add(k)
				}
				for range keys {
					k, _ := q.Get()
					q.Done(k)
				}
			}
		})
	}
}

// A shutdown waits for what runs, not for what is queued.
func TestRunEndsWithRunningCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		q, began, calls := NewQueue("x", Options{Workers: 1}), time.Now(), 0
		for i := range 100 {
			q.Add(key("a", fmt.Sprint(i)))
		}
		time.AfterFunc(1500*time.Millisecond, cancel)
		q.Run(ctx, func(context.Context, cache.ObjectName) (Result, error) {
			calls++
			time.Sleep(time.Second)
			return Result{}, nil
		})
		if took := time.Since(began); calls != 2 || took != 2*time.Second {
			t.Errorf("%d calls in %s", calls, took)
		}
	})
}

// Priorities are the same the second time, and what is done takes no memory.
func TestPrioritiesOfKnownKeys(t *testing.T) {
	q := NewQueue("x", Options{Workers: 1})
	defer q.ShutDown()
	for range 2 {
		q.AddWithPriority(key("a", "edited"), Low) // its place there is left behind
		q.AddWithPriority(key("a", "listed"), Low)
		q.Add(key("a", "child changed"))
		q.Add(key("a", "child changed"))
		q.AddWithPriority(key("a", "edited"), High)
		for _, want := range []Priority{High, Normal, Low} {
			k, _ := q.Get()
			if priority := q.priorities.entries[k].Priority; priority != want {
				t.Errorf("%s ran in priority %d, want %d", k, priority, want)
			}
			q.process(t.Context(), k, func(context.Context, cache.ObjectName) (Result, error) { return Result{}, nil })
			q.Done(k)
		}
	}
	if n := len(q.Entries()); n > 0 {
		t.Errorf("%d entries for nothing to do", n)
	}
}

// After an outage, client-go takes an object that was deleted and created again for a changed one.
func TestRecreatedObject(t *testing.T) {
	before, after := &metav1.ObjectMeta{UID: "a", Generation: 1}, &metav1.ObjectMeta{UID: "b", Generation: 1}
	if isStatusUpdate(before, after) {
		t.Error("taken for a change of the status")
	}
}

// A key that has failed is never missing from the queue.
func TestFailedKeyStays(t *testing.T) {
	var q *Queue
	q = NewQueue("x", Options{OnReconcile: func(Outcome) {
		if state := q.Entries()[0].State; state != Processing {
			t.Errorf("%s until it waits for its retry", state)
		}
	}})
	defer q.ShutDown()
	q.Add(key("a", "b"))
	k, _ := q.Get()
	q.process(t.Context(), k, func(context.Context, cache.ObjectName) (Result, error) { return Result{}, errors.New("x") })
	q.Done(k)
	if state := q.Entries()[0].State; state != Delayed {
		t.Error(state)
	}
}

func TestOwnWorkerLoopLeaksNothing(t *testing.T) {
	q := NewQueue("x", Options{})
	defer q.ShutDown()
	var queue workqueue.TypedRateLimitingInterface[cache.ObjectName] = q
	for n := range 10_000 {
		queue.Add(key("a", fmt.Sprint(n)))
	}
	for queue.Len() > 0 {
		k, _ := queue.Get()
		queue.Forget(k)
		queue.Done(k)
	}
	if n := len(q.Entries()); n > 0 {
		t.Errorf("%d entries are left", n)
	}
}

func TestJitter(t *testing.T) {
	limiter, perSecond := NewCappedRateLimiter[int](DefaultBaseDelay, DefaultMaxDelay), map[time.Duration]int{}
	for k := range 2000 {
		for range 100 {
			if delay := limiter.When(k); delay <= 0 || delay > DefaultMaxDelay {
				t.Fatal(delay)
			}
		}
		perSecond[limiter.When(k).Truncate(time.Second)]++
	}
	if most := slices.Max(slices.Collect(maps.Values(perSecond))); most > 300 {
		t.Errorf("%d of 2,000 retries in one second", most)
	}
}

func TestShares(t *testing.T) {
	q := NewQueue("x", Options{Shares: map[Priority]int{High: 5}})
	defer q.ShutDown()
	for n := range 300 {
		priority := Priority(n % 3)
		q.AddWithPriority(key(priority.String(), fmt.Sprint(n)), priority)
	}
	served := map[string]int{}
	for range 100 {
		k, _ := q.Get()
		served[k.Namespace]++
	}
	if !maps.Equal(served, map[string]int{"High": 50, "Normal": 40, "Low": 10}) {
		t.Error(served)
	}
}

func TestRecordWrites(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	q := NewQueue("x", Options{})
	defer q.ShutDown()
	q.Add(key("own", "a"))
	q.ProcessNextItem(t.Context(), func(ctx context.Context, _ cache.ObjectName) (Result, error) {
		for _, namespace := range []string{"own", "other"} {
			r, _ := http.NewRequestWithContext(ctx, http.MethodDelete, server.URL+"/api/v1/namespaces/"+namespace+"/secrets/s", nil)
			if response, err := RecordWrites(http.DefaultTransport).RoundTrip(r); err == nil {
				response.Body.Close()
			}
		}
		return Result{}, nil
	})
	if got := q.Recent()[0].Writes; !slices.Equal(got, []string{"DELETE secrets/s 404", "DELETE other/secrets/s 404"}) {
		t.Error(got)
	}
}
