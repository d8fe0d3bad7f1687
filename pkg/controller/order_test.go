package controller

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

// stack is an order that returns the newest key first. It records the calls that add a key.
type stack struct {
	keys  []cache.ObjectName
	calls []string
}

func (s *stack) Len() int                 { return len(s.keys) }
func (s *stack) Touch(k cache.ObjectName) { s.calls = append(s.calls, "touch "+k.Name) }

func (s *stack) Push(k cache.ObjectName) {
	s.keys, s.calls = append(s.keys, k), append(s.calls, "push "+k.Name)
}

func (s *stack) Pop() cache.ObjectName {
	k := s.keys[len(s.keys)-1]
	s.keys = s.keys[:len(s.keys)-1]
	return k
}

func TestCustomOrderAloneDecidesWhichKeyIsNext(t *testing.T) {
	order := &stack{}
	q := newQueue(t, Options{Order: order})

	q.AddWithPriority(key("a", "first"), PriorityLow)
	q.AddWithPriority(key("b", "second"), PriorityHigh)
	q.AddWithPriority(key("a", "third"), PriorityRequeue)
	q.AddWithPriority(key("a", "first"), PriorityHigh)
	q.AddWithPriority(key("b", "second"), PriorityLow)

	if diff := cmp.Diff([]string{"push first", "push second", "push third", "touch first", "touch second"}, order.calls); diff != "" {
		t.Errorf("calls of the order (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"third", "second", "first"}, drain(q)); diff != "" {
		t.Errorf("order of keys (-want +got):\n%s", diff)
	}
}

func TestCustomOrderKeepsTheBackoffTheTriggersAndTheWorkerTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := workqueue.NewTypedItemExponentialFailureRateLimiter[cache.ObjectName](time.Second, time.Minute)
		q, start := NewQueue("", Options{Order: &stack{}, RateLimiter: limiter}), time.Now()
		q.AddWithPriority(key("a", "web"), PriorityLow)
		run(t, q, func(context.Context, cache.ObjectName) (Result, error) {
			time.Sleep(time.Second)
			return Result{}, errDown
		})

		advance(7 * time.Second)

		var got []string
		for _, o := range q.Recent() {
			got = append(got, fmt.Sprint(o.StartTime.Sub(start), " ", o.Priority, " ", o.Triggers[0].Type))
		}
		want := []string{"0s Low " + string(TriggerManual), "2s Requeue " + string(TriggerRetry), "5s Requeue " + string(TriggerRetry)}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("reconciles (-want +got):\n%s", diff)
		}
		if got := q.WorkerSeconds(PriorityRequeue); got != 2 {
			t.Errorf("got %v worker seconds for the retries, want 2", got)
		}
	})
}

func TestOptionsOfTheDefaultOrderConflictWithACustomOrder(t *testing.T) {
	for field, o := range map[string]Options{
		"Options.Shares":              {Order: &stack{}, Shares: map[Priority]int{PriorityLow: 2}},
		"Options.WorkersPerNamespace": {Order: &stack{}, WorkersPerNamespace: 2},
	} {
		if err := newQueue(t, o).Validate(); !strings.Contains(fmt.Sprint(err), field+" applies only to the default order") {
			t.Errorf("got the error %v, want one that names %s", err, field)
		}
	}
}

func TestOrderMustBeEmpty(t *testing.T) {
	used := &stack{keys: []cache.ObjectName{key("a", "web")}}

	if err := newQueue(t, Options{Order: used}).Validate(); !strings.Contains(fmt.Sprint(err), "Options.Order is not empty") {
		t.Errorf("got the error %v, want one that names Options.Order", err)
	}
}

func TestPriorityDependsOnlyOnWhatHasAddedTheKey(t *testing.T) {
	for name, test := range map[string]struct {
		add  func(*Queue, cache.ObjectName)
		want string
	}{
		"a backoff": {(*Queue).AddRateLimited, "a/web Requeue"},
		"a delay":   {func(q *Queue, k cache.ObjectName) { q.AddAfter(k, time.Second) }, "a/web Requeue"},
		"a resync":  {func(q *Queue, k cache.ObjectName) { q.AddWithPriority(k, PriorityLow) }, "a/web Low"},
		"an event":  {(*Queue).Add, "a/web Normal"},
	} {
		for _, err := range []error{nil, errDown} {
			synctest.Test(t, func(t *testing.T) {
				q, k := newQueue(t, Options{}), key("a", "web")
				q.AddWithPriority(k, PriorityLow)
				q.ProcessNextItem(t.Context(), returning(err))

				test.add(q, k)

				if advance(time.Second); enqueued(q) != test.want {
					t.Errorf("%s after the error %v: got %q, want %q", name, err, enqueued(q), test.want)
				}
			})
		}
	}
}

// The retries have the smallest share, and the edits keep all workers busy.
func TestRetriesRecoverBesideABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var add addFunc
		endOfOutage, converged := time.Now().Add(5*time.Minute), make(chan struct{}, 500)
		add = withOptions(Options{})(t, DefaultWorkers, func(_ context.Context, k cache.ObjectName) (Result, error) {
			if k.Namespace != "shop" {
				time.Sleep(time.Second)
				add(k, PriorityHigh)
				return Result{}, nil
			}
			if time.Sleep(5 * time.Millisecond); time.Now().Before(endOfOutage) {
				return Result{}, errDown
			}
			converged <- struct{}{}
			return Result{}, nil
		})
		for n := range 500 {
			add(key("shop", strconv.Itoa(n)), PriorityLow)
			add(key(strconv.Itoa(n%5), strconv.Itoa(n)), PriorityHigh)
		}
		time.Sleep(time.Until(endOfOutage))

		got := await(t, converged, 500)

		t.Log("the recovery took", got)
		if got > 2*time.Minute {
			t.Errorf("the recovery took %v, want at most 2m: the backoff, and 2.5s of work on 2/258 of five workers",
				got)
		}
	})
}
