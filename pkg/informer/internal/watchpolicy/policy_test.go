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
		{"the first watch is regular", nil, regular(65 * s), false},
		{"a silent watch is followed by a test", []Result{silent}, test(10 * s), false},
		{"its earlier events do not matter", []Result{{End: TimedOut, HasDelivered: true}}, test(10 * s), false},
		{"the test shows that the resource was quiet", []Result{silent, passedTest(3 * s)}, regular(65 * s), false},
		{"the test is silent too", []Result{silent, silent}, test(20 * s), false},
		{"the test on a new connection is silent too", []Result{silent, silent, silent}, test(40 * s), true},
		{"the timeout has a limit", make([]Result, 100), test(160 * s), true},

		{"the watches were only late", []Result{silent, silent, silent, lateTest}, regular(125 * s), false},
		{"a late watch gets a longer test", []Result{lateTest, silent}, test(70 * s), false},
		{"a broken watch does not show the delay", []Result{lateTest, {End: Broken, HasDelivered: true}}, regular(125 * s), false},
		{"a punctual watch ends the delay", []Result{lateTest, {End: Closed, Planned: hour, Lasted: hour}}, regular(65 * s), false},

		{"an early end without events proves nothing", []Result{{End: Closed, Planned: hour, Lasted: 45 * s}}, test(10 * s), false},
		{"a lost connection proves nothing", []Result{silent, {End: Broken, Planned: 3 * s, Lasted: 9 * s}}, test(20 * s), false},
		{"an immediate error is a failure", []Result{{End: ErrorEvent, Planned: hour}}, test(10 * s), false},
		{"a later error is no failure", []Result{{End: ErrorEvent, Planned: hour, Lasted: 90 * s}}, regular(65 * s), false},
	} {
		var history History
		for _, r := range c.earlier {
			history = history.After(r)
		}
		if got := history.Next(DefaultIdleTimeout); got != c.want || history.NeedsRelist() != c.wantRelist {
			t.Errorf("%s: got %+v and a relist: %t, want %+v and %t", c.reason, got, history.NeedsRelist(), c.want, c.wantRelist)
		}
	}
}

func TestIdleTimeoutHasAMinimum(t *testing.T) {
	if got := (History{}).Next(time.Millisecond); got.FirstEventTimeout != 3*time.Second || got.IdleTimeout != 3*time.Second {
		t.Errorf("got %+v for an idle timeout of 1ms, want timeouts of 3s", got)
	}
}
