package stall

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

func TestCheck(t *testing.T) {
	now := time.Now()
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	after := func(last controller.Outcome) controller.Entry {
		return controller.Entry{State: controller.StateDelayed, Due: now.Add(time.Hour), Last: last}
	}
	hanging := controller.Entry{State: controller.StateProcessing, Since: ago(17), Due: ago(2)}
	slow := controller.Entry{State: controller.StateProcessing, Since: ago(14), Due: ago(-1)}
	queued := controller.Entry{State: controller.StateQueued, Since: ago(60)}
	ignored, outdated := Object{NeedsReconcile: true, Since: ago(6)}, Object{HasOutdatedStatus: true, Since: ago(6)}
	timedOut := after(controller.Outcome{Type: controller.OutcomeTimeout})
	failure := controller.Outcome{Type: controller.OutcomeError, ConsecutiveFailures: 1}
	for name, test := range map[string]struct {
		entry, other controller.Entry
		spareWorkers int
		lastEnd      time.Time
		object       Object
		want         Stage
		wantStalled  bool
	}{
		"nothing to do":                   {},
		"not enqueued yet":                {object: Object{NeedsReconcile: true, Since: ago(4)}, want: Cache},
		"never enqueued":                  {object: ignored, want: Cache, wantStalled: true},
		"only an earlier spec is retried": {entry: after(failure), object: ignored, want: Cache, wantStalled: true},
		"a batched change": {
			entry: controller.Entry{State: controller.StateDelayed, Due: now.Add(stallAfter)}, object: ignored,
		},
		"a panic": {
			entry:  after(controller.Outcome{Type: controller.OutcomePanic}),
			object: ignored,
		},
		"the workers have just started":  {entry: queued, object: ignored},
		"a backlog beside a hanging key": {entry: queued, other: hanging, lastEnd: ago(15), object: ignored},
		"no reconcile ends": {
			entry:       queued,
			other:       hanging,
			lastEnd:     ago(17),
			want:        Queue,
			wantStalled: true,
		},
		"only its namespace is blocked": {entry: queued, other: hanging, lastEnd: ago(17), spareWorkers: 1},
		"a timeout":                     {entry: timedOut, want: Worker, wantStalled: true},
		"a slow reconcile":              {entry: slow, object: ignored},
		"a hanging reconcile":           {entry: hanging, want: Worker, wantStalled: true},
		"the status is late":            {object: Object{HasOutdatedStatus: true, Since: ago(4)}, want: Status},
		"the status stays behind":       {object: outdated, want: Status, wantStalled: true},
		"periodic requeues do not help": {
			entry:       after(controller.Outcome{}),
			object:      outdated,
			want:        Status,
			wantStalled: true,
		},
		"the reconcile says why it waits": {entry: after(controller.Outcome{Reason: "backup"}), object: outdated},
		"the reconcile fails":             {entry: after(failure), object: outdated},
	} {
		options := controller.Options{Workers: 1 + test.spareWorkers, ReconcileTimeout: 15 * time.Minute}
		q := NewQueueState(now, options, activityOf(test.entry, test.other), slices.Values([]controller.Outcome{{StartTime: test.lastEnd}}))
		if got, isStalled := Check(q, test.entry, test.object); got != test.want || isStalled != test.wantStalled {
			t.Errorf("%s: got %q and %t, want %q and %t", name, got, isStalled, test.want, test.wantStalled)
		}
	}
	noOutcomes := slices.Values([]controller.Outcome{})
	unlimited := NewQueueState(now, controller.Options{ReconcileTimeout: math.MaxInt64}, activityOf(hanging), noOutcomes)
	if got, _ := Check(unlimited, queued, Object{}); got != "" {
		t.Errorf("with the largest timeout: got %q, want no stage", got)
	}
}

func activityOf(entries ...controller.Entry) controller.Activity {
	return controller.Activity{
		Hangs:   slices.ContainsFunc(entries, controller.Entry.Hangs),
		Running: slices.DeleteFunc(entries, func(e controller.Entry) bool { return !e.HoldsWorker() }),
	}
}
