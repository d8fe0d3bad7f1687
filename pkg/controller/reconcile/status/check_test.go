package status_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

const checkLimit = 10 * time.Minute

var (
	errDown = errors.New("503")
	healthy = status.Ready("Available", "it exists")
)

// storedApp is one object in an API server. It is stored as JSON, so each reconcile sees only what a restarted process would see.
type storedApp struct {
	fakeClient
	app    *v1alpha1.WebApp
	writes int
}

func (s *storedApp) UpdateStatus(_ context.Context, app *v1alpha1.WebApp, _ metav1.UpdateOptions) (*v1alpha1.WebApp, error) {
	data, err := json.Marshal(app)
	s.app = &v1alpha1.WebApp{}
	s.writes++
	return s.app, errors.Join(err, json.Unmarshal(data, s.app))
}

// report stores state, and returns the Events.
func (s *storedApp) report(t *testing.T, state status.State) []string {
	t.Helper()
	events := record.NewFakeRecorder(5)
	err := status.Update(t.Context(), s, events, s.app, func(app *v1alpha1.WebApp) {
		status.Set(&app.Status.Conditions, app.Generation, state)
	})
	if err != nil {
		t.Fatal(err)
	}
	return recorded(events)
}

// statusOf returns the status of a condition, or "" if it is absent.
func (s *storedApp) statusOf(conditionType string) metav1.ConditionStatus {
	if c := meta.FindStatusCondition(s.app.Status.Conditions, conditionType); c != nil {
		return c.Status
	}
	return ""
}

func (s *storedApp) delete() {
	if s.app.DeletionTimestamp == nil {
		s.app.DeletionTimestamp = new(metav1.Now())
		s.app.Generation++
	}
}

func TestOnlyFailedChecksKeepReady(t *testing.T) {
	child := stateError{state: status.Progressing("RollingOut", "1 of 2 pods")}
	// Each case receives CheckFailed, and then a function that does nothing.
	type wrapper = func(error) error
	for name, test := range map[string]struct {
		err        func(wrapper) error
		keepsReady bool
	}{
		"a check":          {func(w wrapper) error { return w(errDown) }, true},
		"wrapped":          {func(w wrapper) error { return fmt.Errorf("read: %w", errors.Join(w(errDown), nil)) }, true},
		"two checks":       {func(w wrapper) error { return errors.Join(w(errDown), w(context.DeadlineExceeded)) }, true},
		"two reads":        {func(w wrapper) error { return w(errors.Join(errDown, errDown)) }, true},
		"terminal outside": {func(w wrapper) error { return controller.TerminalError(w(errDown)) }, false},
		"terminal inside":  {func(w wrapper) error { return w(controller.TerminalError(errDown)) }, false},
		"partly terminal":  {func(w wrapper) error { return w(errors.Join(errDown, controller.TerminalError(errDown))) }, false},
		"another error":    {func(w wrapper) error { return errors.Join(w(errDown), errConflict) }, false},
		"an aggregate":     {func(w wrapper) error { return utilerrors.NewAggregate([]error{w(errDown), errConflict}) }, false},
		"a child beside":   {func(w wrapper) error { return errors.Join(child, w(errDown)) }, false},
		"a child inside":   {func(w wrapper) error { return w(errors.Join(errDown, child)) }, false},
	} {
		got, want := conditionsOf(healthy), conditionsOf(healthy)
		status.Set(&got, 1, status.Combine(healthy, test.err(func(err error) error { return status.CheckFailed(err, checkLimit) })))
		if test.keepsReady {
			got = slices.DeleteFunc(got, func(c metav1.Condition) bool { return c.Type == status.ConditionCheckFailing })
		} else {
			status.Set(&want, 1, status.FromError(test.err(func(err error) error { return err })))
		}
		if diff := cmp.Diff(describe(want), describe(got)); diff != "" {
			t.Errorf("%s: conditions (-want +got):\n%s", name, diff)
		}
	}
	if err := status.CheckFailed(nil, checkLimit); err != nil {
		t.Errorf("got %v for no error, want nil", err)
	}
}

func TestFailedCheckDoesNotHideAMissingDependency(t *testing.T) {
	conditions := conditionsOf(healthy)
	missing := status.DependenciesNotFound("NotFound", "a Secret is missing")
	status.SetWithDependencies(&conditions, 1, status.Combine(healthy, status.CheckFailed(errDown, checkLimit)), missing)
	if meta.IsStatusConditionTrue(conditions, status.ConditionReady) {
		t.Errorf("got %q, want that the object is not Ready", describe(conditions))
	}
}

func TestOwnConditionsAreKept(t *testing.T) {
	own := []metav1.Condition{
		{Type: "CheckFailing", Status: "True", Reason: "CheckFailed", Message: "mine"},
		{Type: "Finished", Status: "True", Reason: "Succeeded", Message: "Done: mine"},
	}
	s := &storedApp{app: newApp(slices.Clone(own))}
	for _, state := range []status.State{healthy, status.Combine(healthy, status.CheckFailed(errDown, checkLimit)), healthy} {
		s.report(t, state)
		if diff := cmp.Diff(own, s.app.Status.Conditions[:2]); diff != "" {
			t.Errorf("after %s: conditions (-want +got):\n%s", state, diff)
		}
		if isReady := s.statusOf("Ready") == "True"; isReady != state.IsReady() || status.IsFinished(s.app) {
			t.Errorf("after %s: got %q, and IsFinished is %t", state, describe(s.app.Status.Conditions), status.IsFinished(s.app))
		}
	}
}

// The test keeps its own record of what Ready must be, and of when the outage began.
func TestFailedChecksFollowTheTable(t *testing.T) {
	rows := map[string]int{}
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			random, s := rand.New(rand.NewPCG(seed, 0)), &storedApp{app: newApp(nil)}
			var ready metav1.ConditionStatus // for the current generation
			var since time.Time
			outageWrites := 0
			for step := range 100 {
				time.Sleep(time.Duration(random.IntN(5)) * time.Minute)
				delay := time.Duration(random.IntN(8)/7*random.IntN(15)) * time.Minute
				err := controller.RetryAfter(errDown, delay)
				state, isCheck := status.Combine(healthy, status.CheckFailed(err, checkLimit)), true
				switch n := random.IntN(200); {
				case n < 40:
					state, isCheck = healthy, false
				case n < 46:
					state, isCheck = status.FromError(err), false
				case n < 52:
					s.app.Generation++
					ready = ""
				case n < 53:
					s.delete()
				}
				writesBefore, wasFailing := s.writes, !since.IsZero()
				if !wasFailing {
					since, outageWrites = time.Now(), 0
				}
				events := s.report(t, state)
				writes := s.writes - writesBefore

				row, wantWrites := "", 0
				switch elapsed := time.Since(since); {
				case state == healthy:
					row, ready, since = "succeeds", "True", time.Time{}
				case !isCheck || s.app.DeletionTimestamp != nil:
					row, ready, since = "plain", "False", time.Time{}
				case ready == "" || ready == "False":
					row, ready = "not Ready", "False"
				case ready == "True" && (elapsed >= checkLimit || elapsed+delay > checkLimit):
					row, ready, wantWrites = "expires", "Unknown", 1
				case wasFailing:
					row = "repeats"
				default:
					row, wantWrites = "starts", 1
				}
				rows[row]++
				isFailing := !since.IsZero()
				isCounted := row != "not Ready" // edits cause writes too
				if isCounted {
					outageWrites += writes
				}
				if s.statusOf("Ready") != ready || (s.statusOf("CheckFailing") == "True") != isFailing ||
					(isFailing && isCounted && (writes != wantWrites || len(events) != wantWrites)) || outageWrites > 3 {
					t.Fatalf("seed %d, step %d, row %q: got %q, the Events %q and %d writes (%d in the outage), want Ready=%s",
						seed, step, row, describe(s.app.Status.Conditions), events, writes, outageWrites, ready)
				}
				if want := "Warning CheckFailed the state could not be checked: " + err.Error(); wantWrites == 1 && events[0] != want {
					t.Fatalf("seed %d, step %d: got the Event %q, want %q", seed, step, events[0], want)
				}
			}
		})
	}
	if len(rows) != 6 {
		t.Errorf("got the rows %v, want all six", rows)
	}
}

func TestLimitHoldsAfterAWrongClock(t *testing.T) {
	conditions, state := conditionsOf(healthy), status.Combine(healthy, status.CheckFailed(errDown, checkLimit))
	status.Set(&conditions, 1, state)
	meta.FindStatusCondition(conditions, status.ConditionCheckFailing).LastTransitionTime.Time = time.Now().AddDate(1, 0, 0)
	status.Set(&conditions, 1, state)
	if !meta.IsStatusConditionPresentAndEqual(conditions, status.ConditionReady, metav1.ConditionUnknown) {
		t.Errorf("got %q, want Ready=Unknown", describe(conditions))
	}
}

func TestFailedCheckDoesNotKeepADeletedObjectReady(t *testing.T) {
	s := &storedApp{app: newApp(nil)}
	s.delete()
	s.report(t, healthy)
	s.report(t, status.Combine(healthy, status.CheckFailed(errDown, checkLimit)))
	if s.statusOf("Ready") != "False" || s.statusOf("CheckFailing") != "" {
		t.Errorf("got %q, want Ready=False without CheckFailing", describe(s.app.Status.Conditions))
	}
}
