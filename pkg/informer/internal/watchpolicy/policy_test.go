package watchpolicy

import (
	"testing"
	"time"
)

func TestPlanAfterEarlierWatches(t *testing.T) {
	const s, hour = time.Second, time.Hour
	silent := Result{End: TimedOut}
	passedTest := func(lasted time.Duration) Result { return Result{End: Closed, Planned: 3 * s, Lasted: lasted} }
	lateTest := passedTest(33 * s)
	regular := func(firstEventTimeout time.Duration) Plan {
		return Plan{Duration: 30 * time.Minute, FirstEventTimeout: firstEventTimeout, IdleTimeout: 65 * s}
	}
	test := func(timeout time.Duration) Plan {
		return Plan{IsTest: true, Duration: 3 * s, FirstEventTimeout: timeout, IdleTimeout: timeout}
	}
	for _, c := range []struct {
		reason     string
		earlier    []Result
		want       Plan
		wantRelist bool
	}{
		{reason: "the first watch is regular", want: regular(65 * s), wantRelist: false},
		{
			reason:     "a silent watch is followed by a test",
			earlier:    []Result{silent},
			want:       test(10 * s),
			wantRelist: false,
		},
		{
			reason:     "its earlier events do not matter",
			earlier:    []Result{{End: TimedOut, HasDelivered: true}},
			want:       test(10 * s),
			wantRelist: false,
		},
		{
			reason:     "the test shows that the resource was quiet",
			earlier:    []Result{silent, passedTest(3 * s)},
			want:       regular(65 * s),
			wantRelist: false,
		},
		{reason: "the test is silent too", earlier: []Result{silent, silent}, want: test(20 * s), wantRelist: false},
		{
			reason:     "the test on a new connection is silent too",
			earlier:    []Result{silent, silent, silent},
			want:       test(40 * s),
			wantRelist: true,
		},
		{reason: "the timeout has a limit", earlier: make([]Result, 100), want: test(160 * s), wantRelist: true},

		{
			reason:     "the watches were only late",
			earlier:    []Result{silent, silent, silent, lateTest},
			want:       regular(125 * s),
			wantRelist: false,
		},
		{
			reason:     "a late watch gets a longer test",
			earlier:    []Result{lateTest, silent},
			want:       test(70 * s),
			wantRelist: false,
		},
		{
			reason:     "a broken watch does not show the delay",
			earlier:    []Result{lateTest, {End: Broken, HasDelivered: true}},
			want:       regular(125 * s),
			wantRelist: false,
		},
		{
			reason:     "a punctual watch ends the delay",
			earlier:    []Result{lateTest, {End: Closed, Planned: hour, Lasted: hour}},
			want:       regular(65 * s),
			wantRelist: false,
		},

		{
			reason:     "an early end without events proves nothing",
			earlier:    []Result{{End: Closed, Planned: hour, Lasted: 45 * s}},
			want:       test(10 * s),
			wantRelist: false,
		},
		{
			reason:     "a lost connection proves nothing",
			earlier:    []Result{silent, {End: Broken, Planned: 3 * s, Lasted: 9 * s}},
			want:       test(20 * s),
			wantRelist: false,
		},
		{
			reason:     "an immediate error is a failure",
			earlier:    []Result{{End: ErrorEvent, Planned: hour}},
			want:       test(10 * s),
			wantRelist: false,
		},
		{
			reason:     "a later error is no failure",
			earlier:    []Result{{End: ErrorEvent, Planned: hour, Lasted: 90 * s}},
			want:       regular(65 * s),
			wantRelist: false,
		},
	} {
		var history History
		for _, r := range c.earlier {
			history = history.After(r)
		}
		if got := history.Next(DefaultIdleTimeout); got != c.want || history.NeedsRelist() != c.wantRelist {
			t.Errorf("%s: got %+v and a relist: %t, want %+v and %t",
				c.reason, got, history.NeedsRelist(), c.want, c.wantRelist)
		}
	}
}

func TestIdleTimeoutHasAMinimum(t *testing.T) {
	if got := (History{}).Next(time.Millisecond); got.FirstEventTimeout != 3*time.Second || got.IdleTimeout != 3*time.Second {
		t.Errorf("got %+v for an idle timeout of 1ms, want timeouts of 3s", got)
	}
}
