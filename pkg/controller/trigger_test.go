package controller

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

func TestTriggerIsBoundedAndPrintableAndHasNoValue(t *testing.T) {
	before := &corev1.Secret{Data: map[string][]byte{"password": []byte("old-value")}}
	after := &corev1.Secret{Data: map[string][]byte{"password": []byte("new-value"), "\x1b[2J\n": nil, strings.Repeat("é", 500): nil}}
	after.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "\u202e" + strings.Repeat("m", 500)}}
	after.StringData = map[string]string{}
	for n := range 100 {
		after.StringData[fmt.Sprint(n)] = "new-value"
	}

	got := new(newEvent(before, after)).describe()

	if len(got.Fields) != 20 || got.Fields[0] != `.data.\x1b[2J\n` || got.Fields[1] != ".data.password" {
		t.Errorf("got the fields %q, want 20 that begin with the escaped key and .data.password", got.Fields)
	}
	for _, text := range append(got.Fields, got.Manager) {
		if len(text) > 200 || strings.ContainsAny(text, "\x1b\n\u202e") || strings.Contains(text, "value") {
			t.Errorf("got %q, want at most 200 printable bytes, and no value", text)
		}
	}
}

func versionOfWeb(version int) *corev1.ConfigMap {
	o := &corev1.ConfigMap{Data: map[string]string{"level": fmt.Sprint(version)}}
	o.ObjectMeta = metav1.ObjectMeta{Namespace: "prod", Name: "web", UID: "u", ResourceVersion: fmt.Sprint(version)}
	o.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: fmt.Sprint("editor-", version)}}
	return o
}

func TestEachOutcomeHasItsTriggers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{})
		h := q.EnqueueSelf()
		wantNext := func(result Result, err error, want string) {
			t.Helper()
			q.ProcessNextItem(t.Context(), func(context.Context, cache.ObjectName) (Result, error) { return result, err })
			if got := q.Recent()[len(q.Recent())-1].DescribeTriggers(); got != want {
				t.Errorf("got the triggers %q, want %q", got, want)
			}
		}

		h.OnAdd(versionOfWeb(1), true)
		h.OnAdd(versionOfWeb(1), true)
		wantNext(Result{}, errDown, "initial list")
		wantNext(Result{RequeueAfter: time.Minute}, nil, "retry")
		wantNext(Result{}, nil, "requeue")
		q.Add(key("prod", "web"))
		wantNext(Result{}, errDown, "manual")
		q.Add(key("prod", "web"))
		wantNext(Result{}, nil, "manual")
		wantNext(Result{}, nil, "retry") // client-go cannot cancel the retry of the earlier failure.
		h.OnUpdate(versionOfWeb(1), versionOfWeb(1))
		q.Add(key("prod", "web"))
		wantNext(Result{}, nil, "resync; manual")
		h.OnUpdate(versionOfWeb(1), versionOfWeb(2))
		h.OnDelete(cache.DeletedFinalStateUnknown{Obj: versionOfWeb(2)})
		h.OnAdd(versionOfWeb(3), false)
		wantNext(Result{}, nil, `ConfigMap prod/web changed in .data.level by "editor-2"; ConfigMap prod/web deleted; `+
			`ConfigMap prod/web added by "editor-3"`)
		for range 25 {
			h.OnDelete(versionOfWeb(3))
		}
		wantNext(Result{}, nil, "ConfigMap prod/web deleted; 15 more")
	})
}

// comparedObject counts how often a trigger looks for its field manager.
type comparedObject struct {
	*corev1.ConfigMap
	count *int
}

func (o comparedObject) GetManagedFields() []metav1.ManagedFieldsEntry {
	*o.count++
	return nil
}

func TestEventIsDescribedOnceAndOnlyIfItsTriggerIsKept(t *testing.T) {
	var count int
	h := newQueue(t, Options{}).EnqueueMapped(func(metav1.Object) []cache.ObjectName {
		return []cache.ObjectName{key("n", "a"), key("n", "b")}
	})

	for range 100 {
		h.OnAdd(comparedObject{versionOfWeb(1), &count}, false)
	}

	if count != maxTriggers {
		t.Errorf("got %d descriptions, want %d", count, maxTriggers)
	}
}

func TestTriggerKeepsNoObjectInMemory(t *testing.T) {
	q := newQueue(t, Options{})
	enqueue := func() weak.Pointer[corev1.ConfigMap] {
		after := versionOfWeb(2)
		q.EnqueueSelf().OnUpdate(versionOfWeb(1), after)
		return weak.Make(after)
	}

	o := enqueue()
	runtime.GC()

	if o.Value() != nil || q.Len() != 1 {
		t.Errorf("got the object in memory: %t, and %d queued keys, want false and 1", o.Value() != nil, q.Len())
	}
}

// A worker may take a key between the moment at which the queue records a trigger and the moment
// at which client-go's workqueue is told to add the key.
func TestEachReconcileUnderLoadHasAnEventAsItsTrigger(t *testing.T) {
	var reconciles, withoutEvent atomic.Int32
	q := newQueue(t, Options{OnReconcile: func(o Outcome) {
		reconciles.Add(1)
		if len(o.Triggers) == 0 || slices.ContainsFunc(o.Triggers, func(t Trigger) bool { return t.Type != "changed" }) {
			withoutEvent.Add(1)
		}
	}})
	run(t, q, returning(nil))

	var informers sync.WaitGroup
	for range 2 {
		informers.Go(func() {
			h := q.EnqueueSelf()
			for before, after := versionOfWeb(1), versionOfWeb(2); reconciles.Load() < 3000; runtime.Gosched() {
				h.OnUpdate(before, after)
			}
		})
	}
	informers.Wait()

	if got := withoutEvent.Load(); got > 0 {
		t.Errorf("got %d of %d reconciles with another trigger than the event, want none", got, reconciles.Load())
	}
}

func TestNegativeRequeueAfterBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{})
		q.Add(key("prod", "web"))
		run(t, q, func(context.Context, cache.ObjectName) (Result, error) {
			return Result{RequeueAfter: -time.Millisecond}, nil
		})

		advance(time.Minute)

		// The delays double from 100 ms, and jitter takes up to half of each.
		if got := q.Recent(); len(got) < 10 || len(got) > 12 || got[0].ConsecutiveFailures > 0 {
			t.Errorf("got the outcomes %v, want 10 to 12 successes", got)
		}
	})
}
