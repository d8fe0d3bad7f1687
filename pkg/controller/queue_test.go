package controller

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

func key(namespace, name string) cache.ObjectName { return cache.NewObjectName(namespace, name) }

// newQueue returns a Queue that is shut down when the test ends.
func newQueue(t testing.TB, o Options) *Queue {
	q := NewQueue("test", o)
	t.Cleanup(q.ShutDown)
	return q
}

// drain empties q and returns the names of its keys in the order in which they were served.
func drain(q *Queue) (names []string) {
	for q.Len() > 0 {
		k, _ := q.Get()
		names = append(names, k.Name)
		q.Done(k)
	}
	return names
}

func TestOrderFollowsSharesAndNamespacesTakeTurns(t *testing.T) {
	q := newQueue(t, Options{Shares: map[Priority]int{High: 4}})
	for n := range 6 {
		q.AddWithPriority(key("big", fmt.Sprint("low", n)), Low)
		q.AddWithPriority(key("big", fmt.Sprint("high", n)), High)
	}
	q.AddWithPriority(key("small", "other-namespace"), High)
	q.AddWithPriority(key("big", "low5"), High)

	want := []string{
		"high0", "other-namespace", "low0",
		"high1", "high2", "high3", "high4", "low1",
		"high5", "low5", // which has moved to High
		"low2", "low3", "low4",
	}
	if diff := cmp.Diff(want, drain(q)); diff != "" {
		t.Errorf("order of keys (-want +got):\n%s", diff)
	}
}

func TestKeysThatMovedToAHigherPriorityUseNoTurnOfTheLowerOne(t *testing.T) {
	q := newQueue(t, Options{})
	for _, name := range []string{"0", "1", "2", "3", "stays-low"} {
		q.AddWithPriority(key("a", name), Low)
	}
	for n := range 8 {
		q.AddWithPriority(key("a", strconv.Itoa(n)), Normal)
	}

	want := []string{"0", "1", "stays-low", "2", "3", "4", "5", "6", "7"}
	if diff := cmp.Diff(want, drain(q)); diff != "" {
		t.Errorf("order of keys (-want +got):\n%s", diff)
	}
}

func TestPrioritiesAreServedInProportionToTheirShares(t *testing.T) {
	q := newQueue(t, Options{Shares: map[Priority]int{High: 5}}) // the defaults are Normal: 4, Low: 1
	for n := range 100 {
		for _, priority := range []Priority{Low, Normal, High} {
			q.AddWithPriority(key(priority.String(), strconv.Itoa(n)), priority)
		}
	}

	served := map[string]int{}
	for range 100 {
		k, _ := q.Get()
		served[k.Namespace]++
	}

	want := map[string]int{"High": 50, "Normal": 40, "Low": 10}
	if diff := cmp.Diff(want, served); diff != "" {
		t.Errorf("the first 100 keys by priority (-want +got):\n%s", diff)
	}
}

func TestReconciledKeysLeaveNoStateBehind(t *testing.T) {
	q := newQueue(t, Options{})
	for _, round := range []string{"first", "second"} {
		q.AddWithPriority(key("a", "edited"), Low)
		q.AddWithPriority(key("a", "listed"), Low)
		q.Add(key("a", "child-changed"))
		q.Add(key("a", "child-changed"))
		q.AddWithPriority(key("a", "edited"), High)

		var got []string
		for q.Len() > 0 {
			q.ProcessNextItem(t.Context(), returning(nil))
			recent := q.Recent()
			last := recent[len(recent)-1]
			got = append(got, last.Key.Name+" "+last.Priority.String())
		}

		want := []string{"edited High", "child-changed Normal", "listed Low"}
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

func BenchmarkQueue(b *testing.B) {
	keys := make([]cache.ObjectName, 10_000)
	for n := range keys {
		keys[n] = key(fmt.Sprint("ns-", n%100), fmt.Sprint("name-", n))
	}
	queues := []struct {
		name  string
		queue workqueue.TypedInterface[cache.ObjectName]
	}{
		{"ours", NewQueue("", Options{})},
		{"client-go", workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())},
	}
	for _, q := range queues {
		b.Cleanup(q.queue.ShutDown)
		b.Run(q.name, func(b *testing.B) {
			for n := 0; n < b.N; n += len(keys) {
				for _, k := range keys {
					q.queue.Add(k)
				}
				for range keys {
					k, _ := q.queue.Get()
					q.queue.Done(k)
				}
			}
		})
	}
}
