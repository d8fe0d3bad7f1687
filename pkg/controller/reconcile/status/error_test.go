package status_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// stateError has its own State, and wraps cause.
type stateError struct {
	state status.State
	cause error
}

func (e stateError) Error() string       { return "the text of the error" }
func (e stateError) Unwrap() error       { return e.cause }
func (e stateError) State() status.State { return e.state }

func TestJoinedErrorsAreAllReportedWithTheMostSevereFirst(t *testing.T) {
	var (
		eof      = errors.New("EOF")
		reset    = errors.New("reset")
		rejected = apierrors.NewBadRequest("denied")
		denied   = apierrors.NewForbidden(webApps, "web", errors.New(`User "c" cannot patch`))
		waiting  = stateError{state: status.Waiting("ChildTerminating", "wait")}
	)
	const deniedMessage = `User "c" cannot patch (webapps.platform.tejo.dev "web" is forbidden)`
	for name, test := range map[string]struct {
		err  error
		want status.State
	}{
		"equally severe":       {errors.Join(eof, reset), status.Progressing("ReconcileError", "EOF; reset")},
		"one has a State":      {errors.Join(eof, waiting), status.Waiting("ChildTerminating", "wait; EOF")},
		"only one":             {errors.Join(nil, waiting), waiting.state},
		"a rejection is last":  {errors.Join(denied, rejected), status.Degraded("BadRequest", "denied; "+deniedMessage)},
		"a rejection is first": {errors.Join(rejected, denied), status.Degraded("BadRequest", "denied; "+deniedMessage)},
		"one is terminal":      {errors.Join(eof, controller.TerminalError(reset)), status.Degraded("TerminalError", "reset; EOF")},
		"all are terminal":     {controller.TerminalError(errors.Join(eof, reset)), status.Degraded("TerminalError", "EOF; reset")},
		"an aggregate":         {utilerrors.NewAggregate([]error{eof, rejected}), status.Degraded("BadRequest", "[EOF, denied]")},
		"joined as text":       {errors.New("these:\na\nb\n"), status.Progressing("ReconcileError", "these: a; b")},
		"a State wraps them":   {stateError{waiting.state, errors.Join(eof, reset)}, waiting.state},
		"Ready hides no error": {
			errors.Join(stateError{state: status.Ready("Available", "fine")}, eof), status.Progressing("ReconcileError", "EOF; fine"),
		},
		"wrapped and nested": {
			fmt.Errorf("apply: %w", errors.Join(eof, fmt.Errorf("prune: %w", errors.Join(reset, waiting)))),
			status.Waiting("ChildTerminating", "apply: prune: wait; reset; EOF"),
		},
		"several %w": {
			fmt.Errorf("%w: %w", eof, context.DeadlineExceeded), status.Progressing("Timeout", "EOF: context deadline exceeded"),
		},
	} {
		if got := status.FromError(test.err); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestErrorsThatAreJoinedInALoopCostLinearMemory(t *testing.T) {
	join := func(all, next error) error { return errors.Join(all, next) }
	same := func(err error) error { return err }
	for name, test := range map[string]struct {
		join func(all, next error) error
		wrap func(error) error
	}{
		"appended":  {join, same},
		"prepended": {func(all, next error) error { return errors.Join(next, all) }, same},
		"formatted": {func(all, next error) error { return fmt.Errorf("%w, %w", all, next) }, same},
		"checks":    {func(all, next error) error { return errors.Join(all, status.CheckFailed(next, time.Hour)) }, same},
		"prefixed":  {join, func(err error) error { return fmt.Errorf("apply: %w", err) }},
		"terminal":  {join, controller.TerminalError},
		"one check": {join, func(err error) error { return status.CheckFailed(controller.RetryAfter(err, time.Second), time.Hour) }},
	} {
		allocated := func(children int) uint64 {
			err := status.CheckFailed(errDown, time.Hour)
			for n := range children {
				err = test.join(err, fmt.Errorf("apply the child %04d: the connection was refused", n))
			}
			err = test.wrap(err)
			// With the race detector, pools drop items at random, so that only the mean of several calls is steady.
			const calls = 10
			var state status.State
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range calls {
				state = status.FromError(err)
			}
			runtime.ReadMemStats(&after)
			if got := strings.Count(state.String(), "refused"); got != children {
				t.Errorf("%s: got %d errors in the message, want %d", name, got, children)
			}
			return (after.TotalAlloc - before.TotalAlloc) / calls
		}
		// Quadratic growth would give a factor of 100. The margin covers the steps in which slices grow.
		if few, many := allocated(50), allocated(500); many > 20*few {
			t.Errorf("%s: got %d bytes for 50 errors and %d for 500, want about ten times as many", name, few, many)
		}
	}
}
