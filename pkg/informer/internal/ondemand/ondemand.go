// Package ondemand runs background work in a goroutine that exists only while there is work. A
// process can have thousands of informers, and the stacks of idle goroutines would otherwise be a
// large part of its memory.
package ondemand

import (
	"context"
	"sync"
)

// Task calls a function on request. The calls never overlap. The zero value is ready to use, and a
// Task is safe for concurrent use.
type Task struct {
	mu                     sync.Mutex
	ctx                    context.Context // nil before Start
	work                   func(context.Context)
	isRequested, isRunning bool
	running                sync.WaitGroup
}

// Start sets the function to call, and serves an earlier request. It must be called only once. The
// returned function blocks until ctx is canceled and the last call to work has returned.
func (t *Task) Start(ctx context.Context, work func(context.Context)) (wait func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ctx, t.work = ctx, work
	t.runIfRequested()
	return func() {
		<-ctx.Done()
		// A call to Request that has not seen the cancellation might be starting a goroutine.
		t.mu.Lock()
		isRunning := t.isRunning
		t.mu.Unlock()
		if isRunning {
			t.running.Wait()
		}
	}
}

// Request makes sure that a call to the function begins after this point, and does not wait for
// that call. Several requests can share one call. Once the context is canceled, Request does
// nothing and returns false.
func (t *Task) Request() (isAccepted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx != nil && t.ctx.Err() != nil {
		return false
	}
	t.isRequested = true
	t.runIfRequested()
	return true
}

// runIfRequested starts the goroutine if it is needed. The caller must hold t.mu.
func (t *Task) runIfRequested() {
	if t.ctx == nil || !t.isRequested || t.isRunning {
		return
	}
	t.isRunning = true
	t.running.Go(func() {
		for t.takeRequest() {
			t.work(t.ctx)
		}
	})
}

// takeRequest reports whether a request is pending, and clears it. If there is no request, the
// goroutine must end.
func (t *Task) takeRequest() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isRunning, t.isRequested = t.isRequested, false
	return t.isRunning
}
