package status_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

var noPod = status.Progressing("PodsUnavailable", "2 of 2 pods are unavailable")

func newStoredApp(state status.State) *storedApp {
	app := newApp(nil)
	status.Set(&app.Status.Conditions, app.Generation, state)
	return &storedApp{app: app}
}

// condition returns a stored condition, or the zero value if it is absent.
func (s *storedApp) condition(conditionType string) metav1.Condition {
	if c := meta.FindStatusCondition(s.app.Status.Conditions, conditionType); c != nil {
		return *c
	}
	return metav1.Condition{}
}

func TestCombineWithoutAFailedCheck(t *testing.T) {
	check := status.CheckFailed(errDown, checkLimit)
	for name, test := range map[string]struct{ got, want status.State }{
		"no error":       {status.Combine(noPod, nil), noPod},
		"a failed write": {status.Combine(noPod, errDown), status.FromError(errDown)},
		"both errors":    {status.Combine(healthy, errors.Join(check, errConflict)), status.FromError(errors.Join(errDown, errConflict))},
		"no State":       {status.Combine(status.State{}, check), status.FromError(check)},
	} {
		if test.got != test.want {
			t.Errorf("%s: got %q, want %q", name, test.got, test.want)
		}
	}
}

func TestFromErrorAloneDoesNotKeepReady(t *testing.T) {
	s := newStoredApp(healthy)
	s.report(t, status.FromError(status.CheckFailed(errDown, checkLimit)))
	if s.statusOf("Ready") != "Unknown" || s.statusOf("CheckFailing") != "True" {
		t.Errorf("got %q, want Ready=Unknown and CheckFailing=True", describe(s.app.Status.Conditions))
	}
}

func TestFailedCheckKeepsReadyOnlyIfTheRestIsReady(t *testing.T) {
	check := status.CheckFailed(errDown, checkLimit)
	for _, rest := range []status.State{
		noPod, status.Degraded("Paused", ""), status.Running("Copying", "1 of 2"), status.DependenciesNotFound("NotFound", "no Secret"),
	} {
		for _, failsEarlier := range []bool{false, true} {
			s := newStoredApp(healthy)
			if failsEarlier {
				s.report(t, status.Combine(healthy, check))
			}
			events := s.report(t, status.Combine(rest, check))
			ready := s.condition("Ready")
			if ready.Status != "False" || ready.Reason != rest.Reason() || !strings.HasSuffix(ready.Message, "503") {
				t.Errorf("%s: got %+v, want False, with that reason and the error", rest, ready)
			}
			if !failsEarlier && (len(events) != 1 || !strings.HasSuffix(events[0], "503")) {
				t.Errorf("%s: got the Events %q, want one with the error", rest, events)
			}

			// The rest recovers during the outage. Only a successful check may make the object Ready again.
			for range 2 {
				s.report(t, status.Combine(healthy, check))
				if ready := s.condition("Ready"); ready.Status != "False" || ready.Message != "503" ||
					s.statusOf("Degraded") != "False" || s.statusOf("DependenciesReady") != "True" {
					t.Errorf("after %s: got %q, want Ready=False, the error, and no trace of that State",
						rest, describe(s.app.Status.Conditions))
				}
			}
		}
	}
}

func TestNewCauseReplacesTheMessageOnceTheOutageHasDoubled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := newStoredApp(healthy), time.Now()
		for _, step := range []struct {
			at          time.Duration
			cause, want string
		}{
			{0, "refused", "refused"},
			{59 * time.Second, "reset", "refused"},
			{time.Minute, "reset", "reset (as of 2000-01-01T00:01:00Z)"},
			{checkLimit, "refused", "refused (as of 2000-01-01T00:10:00Z)"},
			{19 * time.Minute, "wrong password", "refused (as of 2000-01-01T00:10:00Z)"},
			{7 * time.Hour, "wrong password", "wrong password (as of 2000-01-01T07:00:00Z)"},
			{20 * time.Hour, "wrong password", "wrong password (as of 2000-01-01T07:00:00Z)"},
		} {
			time.Sleep(time.Until(start.Add(step.at)))
			before := s.condition("CheckFailing").Message
			events := s.report(t, status.Combine(healthy, status.CheckFailed(errors.New(step.cause), checkLimit)))
			check, ready, want := s.condition("CheckFailing"), s.condition("Ready"), "the state could not be checked: "+step.want
			if check.Message != want || !check.LastTransitionTime.Time.Equal(start) || (step.at >= checkLimit && ready.Message != want) {
				t.Errorf("after %s: got %+v and %+v, want the message %q and the first failure's time", step.at, check, ready, want)
			}
			if (len(events) == 1) != (before != want) {
				t.Errorf("after %s: got the Events %q, want one for each new message", step.at, events)
			}
		}
	})
}

func TestWritesInADayOfOutage(t *testing.T) {
	objects := map[string]struct{ before, rest status.State }{
		"Ready": {healthy, healthy}, "loses its pods": {healthy, noPod}, "not Ready": {noPod, healthy}, "unknown rest": {before: healthy},
		"runs": {healthy, status.Running("Copying", "1 of 2")},
	}
	for name, test := range map[string]struct {
		err       func(retry int) error
		maxWrites int
	}{
		"one text":           {func(int) error { return errDown }, 3},
		"one long text":      {func(int) error { return fmt.Errorf("%2000d", 1) }, 3},
		"a text with a time": {func(int) error { return errors.New("down (as of 1999-01-01T00:00:00Z)") }, 3},
		"always new":         {func(n int) error { return fmt.Errorf("request %d", n) }, 15},
		"long and new":       {func(n int) error { return fmt.Errorf("%d%2000d", n, n) }, 15},
		"two reasons":        {func(n int) error { return []error{errDown, context.DeadlineExceeded}[n%2] }, 15},
	} {
		for object, states := range objects {
			synctest.Test(t, func(t *testing.T) {
				s, start := newStoredApp(states.before), time.Now()
				for retry := 0; time.Since(start) < 24*time.Hour; retry++ {
					s.report(t, status.Combine(states.rest, status.CheckFailed(test.err(retry), checkLimit)))
					time.Sleep(time.Second + time.Since(start)/20)
				}
				if s.report(t, healthy); s.writes > test.maxWrites {
					t.Errorf("%s, %s: got %d writes, want at most %d", name, object, s.writes, test.maxWrites)
				}
			})
		}
	}
}

// Each change of the children may cost one more write.
func TestRandomOutagesWithFlappingChildren(t *testing.T) {
	rests := []status.State{
		healthy, healthy, noPod, status.Degraded("Paused", ""), status.Running("Copying", "1 of 2"),
		status.DependenciesNotFound("NotFound", "x"),
	}
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			rest, texts, maxWrites := rests[random.IntN(len(rests))], 1, 3
			if seed%2 == 0 {
				texts, maxWrites = 1000, 15
			}
			s, start, wasAlwaysReady := newStoredApp(rest), time.Now(), rest == healthy
			for ; time.Since(start) < 24*time.Hour; time.Sleep(time.Second + time.Duration(random.Int64N(1+int64(time.Since(start)/5)))) {
				if next := rests[random.IntN(len(rests))]; next != rest && random.IntN(20) == 0 {
					rest, wasAlwaysReady = next, false
					maxWrites++
				}
				s.report(t, status.Combine(rest, status.CheckFailed(fmt.Errorf("request %d", random.IntN(texts)), checkLimit)))
				want := metav1.ConditionFalse
				if wasAlwaysReady && time.Since(start) < checkLimit {
					want = metav1.ConditionTrue
				} else if wasAlwaysReady {
					want = metav1.ConditionUnknown
				}
				if s.statusOf("Ready") != want {
					t.Fatalf("seed %d, after %s: got %q, want Ready=%s", seed, time.Since(start), describe(s.app.Status.Conditions), want)
				}
			}
			if s.report(t, healthy); s.writes > maxWrites {
				t.Errorf("seed %d: got %d writes, want at most %d", seed, s.writes, maxWrites)
			}
		})
	}
}
