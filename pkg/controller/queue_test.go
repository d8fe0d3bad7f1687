package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

func TestOrderOfKeysThatTakeEqualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{Shares: map[Priority]int{PriorityHigh: 9, PriorityLow: 2}})
		for n := range 6 {
			q.AddWithPriority(key("big", fmt.Sprint("low", n)), PriorityLow)
			q.AddWithPriority(key("big", fmt.Sprint("high", n)), PriorityHigh)
		}
		q.AddWithPriority(key("small", "other-namespace"), PriorityHigh)
		q.AddWithPriority(key("big", "low5"), PriorityHigh)

		want := []string{
			"high0", "low0",
			"other-namespace", "high1", "high2", "high3", "low1",
			"high4", "high5", "low5", // low5 was moved to High
			"low2", "low3", "low4",
		}
		if diff := cmp.Diff(want, serve(q, time.Second)); diff != "" {
			t.Errorf("order of keys (-want +got):\n%s", diff)
		}
	})
}

func TestKeysThatTakeNoTimeAreServedByShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{Shares: map[Priority]int{PriorityHigh: 80}}) // the defaults are Normal: 64, Low: 16
		for n := range 100 {
			for _, priority := range []Priority{PriorityLow, PriorityNormal, PriorityHigh} {
				q.AddWithPriority(key(fmt.Sprint(n), priority.String()), priority)
			}
		}

		served := map[string]int{}
		for _, name := range drain(q)[:100] {
			served[name]++
		}

		want := map[string]int{"High": 50, "Normal": 40, "Low": 10}
		if diff := cmp.Diff(want, served); diff != "" {
			t.Errorf("the first 100 keys by priority (-want +got):\n%s", diff)
		}
	})
}

func TestPriorityOutOfRangeCountsAsTheNearest(t *testing.T) {
	for added, want := range map[Priority]Priority{PriorityHigh + 1: PriorityHigh, 1 << 30: PriorityHigh, -1 << 30: PriorityRequeue} {
		t.Run(added.String(), func(t *testing.T) {
			q := newQueue(t, Options{Shares: map[Priority]int{added: 3}})

			q.AddWithPriority(key("a", "web"), added)
			q.ProcessNextItem(t.Context(), returning(nil))
			q.Add(key("a", "web"))

			if got := q.Recent()[0].Priority; got != want {
				t.Errorf("the key was served as %v, want %v", got, want)
			}
			if got := q.Len(); got != 1 {
				t.Errorf("got %d keys after the next Add, want 1", got)
			}
		})
	}
}

func TestRequeuesHaveNormalPriorityForAMinuteAfterAChange(t *testing.T) {
	const later = PriorityRequeue
	for _, err := range []error{nil, errDown} {
		for _, test := range []struct {
			name  string
			added Priority
			want  []Priority
		}{
			{"an edit", PriorityHigh, []Priority{PriorityHigh, PriorityNormal, PriorityNormal, later, later}},
			{"the initial list", PriorityLow, []Priority{PriorityLow, later, later, later, later}},
		} {
			t.Run(fmt.Sprintf("%s, error %v", test.name, err), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					const delay = 25 * time.Second
					limiter := workqueue.NewTypedItemExponentialFailureRateLimiter[cache.ObjectName](delay, delay)
					q := NewQueue("test", Options{RateLimiter: limiter})
					q.AddWithPriority(key("a", "web"), test.added)
					run(t, q, func(context.Context, cache.ObjectName) (Result, error) { return Result{RequeueAfter: delay}, err })

					advance(4 * delay)

					var got []Priority
					for _, o := range q.Recent() {
						got = append(got, o.Priority)
					}
					if diff := cmp.Diff(test.want, got); diff != "" {
						t.Errorf("priorities of reconciles %s apart (-want +got):\n%s", delay, diff)
					}
				})
			})
		}
	}
}

// The time that a key waited with Low priority must not appear in the metrics for High.
func TestQueueDurationCountsFromTheLastPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{})
		q.AddWithPriority(key("a", "web"), PriorityLow)
		time.Sleep(time.Hour)
		q.AddWithPriority(key("a", "web"), PriorityHigh)
		time.Sleep(time.Second)
		q.AddWithPriority(key("a", "web"), PriorityHigh)
		time.Sleep(time.Second)

		q.ProcessNextItem(t.Context(), returning(nil))

		if got := q.Recent()[0].QueueDuration; got != 2*time.Second {
			t.Errorf("got a QueueDuration of %s, want 2s", got)
		}
	})
}

// With the FIFO, or with one priority and one namespace, every call must have the same effect as on
// client-go's queue. Otherwise, only the order of the keys can differ.
func TestRandomCallsHaveTheSameEffectAsInClientGo(t *testing.T) { testRandomCalls(t, 20) }

func testRandomCalls(t *testing.T, seeds uint64) {
	for n := range seeds {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(*seed+n, 0))
			isFIFO := n%3 == 0
			isOneFlow := n%3 == 1
			var o Options
			if isFIFO {
				o.Order = workqueue.DefaultQueue[cache.ObjectName]()
			}
			ours, peer := newQueue(t, o), workqueue.NewTypedDelayingQueue[cache.ObjectName]()
			defer peer.ShutDown()
			var processing []cache.ObjectName
			for step := range 300 {
				k, priority := key("a", strconv.Itoa(random.IntN(8))), PriorityRequeue
				if !isOneFlow {
					k.Namespace, priority = strconv.Itoa(random.IntN(3)), Priority(random.IntN(5)-1)
				}
				switch random.IntN(6) {
				case 0, 1:
					ours.AddWithPriority(k, priority)
					peer.Add(k)
				case 2:
					delay := time.Duration(random.Int64N(int64(20*time.Second))) - time.Second
					ours.AddAfter(k, delay)
					peer.AddAfter(k, delay)
				case 3:
					time.Sleep(time.Duration(random.Int64N(int64(10 * time.Second))))
				case 4:
					got, want := getAll(ours), getAll(peer)
					if !isFIFO && !isOneFlow {
						slices.SortFunc(got, compareKeys)
						slices.SortFunc(want, compareKeys)
					}
					if !slices.Equal(got, want) {
						t.Fatalf("seed %d, step %d: Get returns %v, want %v", *seed+n, step, got, want)
					}
					processing = append(processing, got...)
				case 5:
					finished := random.IntN(len(processing) + 1)
					for _, k := range processing[:finished] {
						ours.Done(k)
						peer.Done(k)
					}
					processing = processing[finished:]
				}
				synctest.Wait()
				if got, want := ours.Len(), peer.Len(); got != want {
					t.Fatalf("seed %d, step %d: got %d queued keys, want %d", *seed+n, step, got, want)
				}
			}
		})
	}
}

func compareKeys(a, b cache.ObjectName) int { return strings.Compare(a.String(), b.String()) }

func TestEntryShowsADelayThatFollowsOneThatHasPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, k := newQueue(t, Options{}), key("a", "web")
		q.AddAfter(k, time.Second)
		q.Add(k)
		q.Get()
		advance(2 * time.Second)
		q.AddAfter(k, time.Minute)
		q.Done(k)
		drain(q)

		if got := q.Entries(); len(got) != 1 || time.Until(got[0].Due) != time.Minute {
			t.Errorf("got the entries %v, want one that is due in a minute", got)
		}
	})
}

func TestDoneWithoutGetLosesNoKey(t *testing.T) {
	q := newQueue(t, Options{})
	q.Done(key("a", "unknown"))
	q.Add(key("a", "queued"))
	q.Done(key("a", "queued"))

	if diff := cmp.Diff([]string{"queued"}, drain(q)); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
	if got := q.Entries(); len(got) != 0 {
		t.Errorf("got the entries %v, want none", got)
	}
}

func TestReconciledKeysLeaveNoStateBehind(t *testing.T) {
	q := newQueue(t, Options{})
	for _, round := range []string{"first", "second"} {
		q.AddWithPriority(key("a", "edited"), PriorityLow)
		q.AddWithPriority(key("a", "listed"), PriorityLow)
		q.Add(key("a", "child-changed"))
		q.Add(key("a", "child-changed"))
		q.AddWithPriority(key("a", "edited"), PriorityHigh)

		var got []string
		for q.Len() > 0 {
			q.ProcessNextItem(t.Context(), returning(nil))
			recent := q.Recent()
			last := recent[len(recent)-1]
			got = append(got, last.Key.Name+" "+last.Priority.String())
		}

		slices.Sort(got)
		want := []string{"child-changed Normal", "edited High", "listed Low"}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("reconciles of the %s round (-want +got):\n%s", round, diff)
		}
		if got := len(q.Entries()); got != 0 {
			t.Errorf("got %d entries after the %s round, want 0", got, round)
		}
	}
}

func TestOwnWorkerLoopLeavesNoEntries(t *testing.T) {
	q := newQueue(t, Options{})
	var queue workqueue.TypedRateLimitingInterface[cache.ObjectName] = q
	for n := range 10_000 {
		queue.Add(key("a", strconv.Itoa(n)))
	}

	for queue.Len() > 0 {
		k, _ := queue.Get()
		queue.Forget(k)
		queue.Done(k)
	}

	if got := len(q.Entries()); got != 0 {
		t.Errorf("got %d entries, want 0", got)
	}
}

// BenchmarkQueue measures Add, Get and Done for one of 20,000 queued keys.
func BenchmarkQueue(b *testing.B) {
	for _, namespaces := range []int{1, 100, 10_000} {
		keys := make([]cache.ObjectName, 20_000)
		for n := range keys {
			keys[n] = key(fmt.Sprint("ns-", n%namespaces), fmt.Sprint("name-", n))
		}
		measure := func(name string, q workqueue.TypedInterface[cache.ObjectName]) {
			defer q.ShutDown()
			b.Run(fmt.Sprintf("namespaces=%d/%s", namespaces, name), func(b *testing.B) {
				for b.Loop() {
					for _, k := range keys {
						q.Add(k)
					}
					for range keys {
						k, _ := q.Get()
						q.Done(k)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(keys)), "ns/key")
			})
		}
		measure("ours", NewQueue("", Options{}))
		measure("client-go", workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]()))
	}
}

// BenchmarkRun measures the whole path of a key, with the default workers and their limit.
func BenchmarkRun(b *testing.B) {
	for _, namespaces := range []int{1, 10_000} {
		b.Run(fmt.Sprint("namespaces=", namespaces), func(b *testing.B) {
			keys := make([]cache.ObjectName, 20_000)
			for n := range keys {
				keys[n] = key(fmt.Sprint("ns-", n%namespaces), fmt.Sprint("name-", n))
			}
			var pending, running sync.WaitGroup
			q := NewQueue("", Options{OnReconcile: func(Outcome) { pending.Done() }})
			running.Go(func() { _ = q.Run(b.Context(), returning(nil)) }) // the options are valid
			b.Cleanup(running.Wait)
			for b.Loop() {
				pending.Add(len(keys))
				for _, k := range keys {
					q.Add(k)
				}
				pending.Wait()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(keys)), "ns/key")
		})
	}
}

func TestSecondRunFailsAndLeavesTheFirstRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{})
		run(t, q, returning(nil))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		err := q.Run(ctx, returning(nil))

		if want := "call NewQueue once for each controller"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
		advance(time.Second)
		q.Add(key("a", "web"))
		synctest.Wait()
		if got := len(q.Recent()); got != 1 {
			t.Errorf("got %d reconciles after the second context has ended, want 1", got)
		}
	})
}
