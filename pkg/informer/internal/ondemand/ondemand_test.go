package ondemand

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachAcceptedRequestIsFollowedByACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		start := time.Now()
		var calls []time.Duration
		var task Task
		task.Request() // before Start
		wait := task.Start(ctx, func(context.Context) {
			calls = append(calls, time.Since(start))
			time.Sleep(2 * time.Second)
		})
		time.Sleep(10 * time.Second)
		task.Request() // while idle
		time.Sleep(time.Second)
		task.Request() // twice during a call
		task.Request()
		cancel()
		if task.Request() {
			t.Error("got a request accepted after the cancellation, want it refused")
		}
		wait()

		if got, want := time.Since(start), 14*time.Second; got != want {
			t.Errorf("got the wait ended after %v, want %v", got, want)
		}
		if want := []time.Duration{0, 10 * time.Second, 12 * time.Second}; !slices.Equal(calls, want) {
			t.Errorf("got calls at %v, want %v", calls, want)
		}
	})
}
