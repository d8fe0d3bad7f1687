package sweep

import (
	"net/http"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy"
)

// injector injects the fault of one run, at most once. The observer asks it about each request of
// the controller, and runsteps.go starts and ends the faults that do not depend on a request. It is safe
// for concurrent use.
type injector struct {
	fault    fault
	trace    *trace
	activity *activity

	mu            sync.Mutex
	state         injectorState
	resumeWatches func() // This is set while the fault holds watches back.
}

type injectorState int

const (
	waiting  injectorState = iota // The fault has not been injected yet.
	injected                      // The fault has been injected, and may have ended.
	canceled                      // The step has ended without the request that the fault waited for.
)

func (j *injector) is(state injectorState) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state == state
}

// inject injects the fault into an instance, and reports whether it has. It does nothing if the
// fault has been injected or canceled before.
func (j *injector) inject(i *instance) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state != waiting {
		return false
	}
	j.state = injected
	j.trace.addFault(j.fault.describe())
	if j.fault.delayedWatches != "" {
		j.resumeWatches = holdWatches(i.proxy, j.fault.delayedWatches)
	}
	if j.fault.crashes {
		i.crash()
	}
	return true
}

// cancel prevents the fault from being injected, unless that has happened already.
func (j *injector) cancel() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state == waiting {
		j.state = canceled
	}
}

// catchUp lets late watches deliver their events, and reports whether there were any such watches.
// when completes the line in the trace.
func (j *injector) catchUp(when string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.resumeWatches == nil {
		return false
	}
	j.trace.addFault("the controller's cache catches up" + when)
	j.activity.noteChange()
	j.resumeWatches()
	j.resumeWatches = nil
	return true
}

// beforeRequest is called before each read and each write. It ends a fault that lasts until the
// controller's next request.
func (j *injector) beforeRequest(i *instance) {
	if j.fault.end == nextRequest && j.catchUp(" during its next request") {
		// The events need time to reach the cache. After a crash, the request fails anyway.
		_ = sleep(i.ctx, 2*briefIdle)
	}
}

// failsRead reports whether a read has to fail.
func (j *injector) failsRead(i *instance, id readID) bool {
	return j.fault.start == insteadOfRead && id == j.fault.read && j.inject(i)
}

// pendingWrite is a write request of the controller that has not been sent to the API server yet.
type pendingWrite interface {
	// predict returns the ID that the write would get, or the zero value if it would change nothing.
	predict() (writeID, error)
	// send sends the write. The ID is the zero value if the write has changed nothing.
	send() (*http.Response, writeID, error)
}

// interceptWrite sends a write, and injects the fault if the fault waits for that write.
func (j *injector) interceptWrite(i *instance, t target, w pendingWrite) (*http.Response, error) {
	f := j.fault
	if f.write.resource != t.resourceName() || !j.is(waiting) {
		response, _, err := w.send()
		return response, err
	}

	if f.start == insteadOfWrite {
		id, err := w.predict()
		if err != nil {
			return nil, err
		}
		if id == f.write && j.inject(i) {
			return internalErrorResponse(), nil
		}
	}
	if f.delayedWatches != "" {
		// The event of a write can overtake its response. So the watches have to be held before
		// the response shows whether this is the write that the fault waits for.
		defer holdWatches(i.proxy, f.delayedWatches)()
	}
	response, id, err := w.send()
	if err == nil && f.start == afterWrite && id == f.write && j.inject(i) && (f.crashes || f.losesResponse) {
		return timeoutResponse(), nil
	}
	return response, err
}

// holdWatches holds back the events of a resource, or of allResources, until resume is called.
// Leader election goes on.
func holdWatches(proxy *faultproxy.Proxy, resource string) (resume func()) {
	return proxy.Add(faultproxy.Rule{Freeze: true, Match: func(r *http.Request) bool {
		t, _ := targetOf(r)
		return faultproxy.IsWatch(r) && !t.isLease() && (resource == allResources || resource == t.resourceName())
	}})
}
