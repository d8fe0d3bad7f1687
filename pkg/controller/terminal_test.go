package controller

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
)

func TestTerminalError(t *testing.T) {
	terminal := TerminalError(errors.New("invalid"))
	for err, retried := range map[error]bool{terminal: false, fmt.Errorf("x: %w", errors.Join(terminal, nil)): false, errors.Join(terminal, errors.New("status")): true} {
		synctest.Test(t, func(t *testing.T) {
			q := NewQueue("", Options{})
			q.Add(cache.ObjectName{Name: "x"})
			go q.Run(t.Context(), func(context.Context, cache.ObjectName) (Result, error) { return Result{}, err })
			time.Sleep(time.Minute)
			if e := q.Entries()[0]; e.Last.ConsecutiveFailures > 1 != retried || (e.State == Idle) == retried {
				t.Errorf("%v: %+v", err, e)
			}
		})
	}
}

func TestJoinedErrors(t *testing.T) {
	taken, transient := apierrors.NewAlreadyExists(schema.GroupResource{}, "x"), errors.New("transient")
	for err, want := range map[error]ResultType{errors.Join(taken, nil): ResultBlocked, errors.Join(transient, taken): ResultError,
		fmt.Errorf("x: %w", errors.Join(TerminalError(taken), transient)): ResultError, TerminalError(errors.Join(taken, transient)): ResultTerminal} {
		if got := classify(err); got != want {
			t.Errorf("%v: %s", err, got)
		}
	}
}

// A nil pointer is a non-nil error whose methods panic. Like any panic, it must cost only its key.
func TestNilPointerError(t *testing.T) {
	q := NewQueue("", Options{})
	defer q.ShutDown()
	q.Add(cache.ObjectName{Name: "x"})
	q.ProcessNextItem(t.Context(), func(context.Context, cache.ObjectName) (Result, error) {
		return Result{}, (*apierrors.StatusError)(nil)
	})
	if got := q.Recent()[0]; got.Result != ResultPanic || got.ConsecutiveFailures != 1 {
		t.Errorf("%#v", got)
	}
}
