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
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

const batchPeriod = 5 * time.Second

func webAt(version int) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "web", ResourceVersion: strconv.Itoa(version)}}
}

func TestStreamOfBatchedEventsIsReconciledOncePerPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, start := newQueue(t, Options{}), time.Now()
		h := q.EnqueueSelf().Batch(batchPeriod, nil)
		run(t, q, func(context.Context, cache.ObjectName) (Result, error) {
			time.Sleep(1500 * time.Millisecond) // some events arrive during a reconcile
			return Result{}, nil
		})

		for version := range 16 {
			h.OnUpdate(webAt(version), webAt(version+1))
			advance(time.Second)
		}
		advance(time.Minute)

		var got []string
		for _, o := range q.Recent() {
			got = append(got, fmt.Sprint(o.StartTime.Sub(start), " ", o.Priority, " ", len(o.Triggers)))
		}
		if diff := cmp.Diff([]string{"5s High 5", "10s High 5", "15s High 5", "20s High 1"}, got); diff != "" {
			t.Errorf("start, priority and number of triggers of each reconcile (-want +got):\n%s", diff)
		}
		if entries := q.Entries(); len(entries) > 0 {
			t.Errorf("got the entries %v, want none", entries)
		}
	})
}

func TestOtherEventEndsTheBatch(t *testing.T) {
	for name, send := range map[string]func(cache.ResourceEventHandler){
		"an update":  func(h cache.ResourceEventHandler) { h.OnUpdate(webAt(2), webAt(3)) },
		"a creation": func(h cache.ResourceEventHandler) { h.OnAdd(webAt(2), false) },
		"a deletion": func(h cache.ResourceEventHandler) { h.OnDelete(webAt(2)) },
		"a resync":   func(h cache.ResourceEventHandler) { h.OnUpdate(webAt(2), webAt(2)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueue(t, Options{})
			h := q.EnqueueSelf().Batch(batchPeriod, func(_, after metav1.Object) bool { return after.GetResourceVersion() == "2" })
			run(t, q, returning(nil))
			h.OnUpdate(webAt(1), webAt(2))
			advance(time.Second)
			if got, want := q.Entries()[0].Describe(), "batching events for another 4s, or until an event that cannot wait"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}

			sent := time.Now()
			send(h)
			advance(time.Minute)

			if got := q.Recent(); len(got) != 1 || !got[0].StartTime.Equal(sent) ||
				got[0].Priority != PriorityHigh || len(got[0].Triggers) != 2 {
				t.Errorf("%s: got %+v, want one immediate reconcile with High priority and both triggers", name, got)
			}
		})
	}
}

func TestBatchRejectsALongPeriod(t *testing.T) {
	q := newQueue(t, Options{})

	q.EnqueueSelf().Batch(time.Hour, nil)

	if err := q.Validate(); err == nil || !strings.Contains(err.Error(), "is 1h0m0s: want 0 to 5m0s") {
		t.Errorf("got the error %v, want one that names the period", err)
	}
}
