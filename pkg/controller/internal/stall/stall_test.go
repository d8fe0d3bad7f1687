package stall

import (
	"math"
	"testing"
	"time"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

func TestCheck(t *testing.T) {
	now := time.Now()
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	after := func(last controller.Outcome) controller.Entry {
		return controller.Entry{State: controller.Delayed, Due: now.Add(time.Hour), Last: last}
	}
	hanging := controller.Entry{State: controller.Processing, Since: ago(17)}
	queued := controller.Entry{State: controller.Queued, Since: ago(60)}
	ignored, outdated := Object{NeedsReconcile: true, Since: ago(6)}, Object{HasOutdatedStatus: true, Since: ago(6)}
	failure := controller.Outcome{Result: controller.ResultError, ConsecutiveFailures: 1}
	for name, test := range map[string]struct {
		entry, other controller.Entry
		lastEnd      time.Time
		object       Object
		want         Stage
		wantStalled  bool
	}{
		"nothing to do":                   {},
		"not enqueued yet":                {object: Object{NeedsReconcile: true, Since: ago(4)}, want: Cache},
		"never enqueued":                  {object: ignored, want: Cache, wantStalled: true},
		"only an earlier spec is retried": {entry: after(failure), object: ignored, want: Cache, wantStalled: true},
		"a batched change":                {entry: controller.Entry{State: controller.Delayed, Due: now.Add(stallAfter)}, object: ignored},
		"a panic":                         {entry: after(controller.Outcome{Result: controller.ResultPanic}), object: ignored},
		"the workers have just started":   {entry: queued, object: ignored},
		"a backlog beside a hanging key":  {entry: queued, other: hanging, lastEnd: ago(15), object: ignored},
		"no reconcile ends":               {entry: queued, other: hanging, lastEnd: ago(17), want: Queue, wantStalled: true},
		"a slow reconcile":                {entry: controller.Entry{State: controller.Processing, Since: ago(15)}, object: ignored},
		"a hanging reconcile":             {entry: hanging, want: Worker, wantStalled: true},
		"the status is late":              {object: Object{HasOutdatedStatus: true, Since: ago(4)}, want: Status},
		"the status stays behind":         {object: outdated, want: Status, wantStalled: true},
		"periodic requeues do not help":   {entry: after(controller.Outcome{}), object: outdated, want: Status, wantStalled: true},
		"the reconcile says why it waits": {entry: after(controller.Outcome{Reason: "backup"}), object: outdated},
		"the reconcile fails":             {entry: after(failure), object: outdated},
	} {
		q := NewQueueState(now, 15*time.Minute, []controller.Entry{test.entry, test.other}, []controller.Outcome{{StartTime: test.lastEnd}})
		if got, isStalled := Check(q, test.entry, test.object); got != test.want || isStalled != test.wantStalled {
			t.Errorf("%s: got %q and %t, want %q and %t", name, got, isStalled, test.want, test.wantStalled)
		}
	}
	if got, _ := Check(NewQueueState(now, math.MaxInt64, nil, nil), hanging, Object{}); got != "" {
		t.Errorf("with the largest timeout: got %q, want no stage", got)
	}
}

func TestHasOutdatedStatus(t *testing.T) {
	pod := func(inStatus, inReady int64) *corev1.Pod {
		conditions := []corev1.PodCondition{{Type: "Ready", ObservedGeneration: inReady}}
		return &corev1.Pod{Status: corev1.PodStatus{ObservedGeneration: inStatus, Conditions: conditions}}
	}
	deleted, autoscaler := pod(1, 1), &autoscalingv2.HorizontalPodAutoscaler{}
	deleted.DeletionTimestamp, autoscaler.Status.ObservedGeneration = new(metav1.Now()), new(int64(1))
	untyped := &unstructured.Unstructured{Object: map[string]any{"status": map[string]any{"observedGeneration": int64(1)}}}
	for name, test := range map[string]struct {
		object metav1.Object
		want   bool
	}{
		"no status":            {&corev1.ConfigMap{}, false},
		"neither field is set": {pod(0, 0), false},
		"both are current":     {pod(2, 2), false},
		"only the status":      {pod(1, 0), true},
		"only Ready":           {pod(0, 1), true},
		"Ready is behind":      {pod(2, 1), true},
		"the default of a CRD": {pod(-1, 0), true},
		"being deleted":        {deleted, false},
		"a pointer":            {autoscaler, true},
		"a nil pointer":        {&autoscalingv2.HorizontalPodAutoscaler{}, false},
		"unstructured":         {untyped, true},
	} {
		test.object.SetGeneration(2)
		if got := HasOutdatedStatus(test.object); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
