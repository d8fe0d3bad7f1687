package sweep

import (
	"net/http"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// injector injects a single fault into the controller, at most once. If the fault targets a
// specific request, the injector waits for that request. Other faults start when inject is called.
// An injector is safe for concurrent use.
type injector struct {
	*observer
	fault fault

	mu            sync.Mutex
	state         injectorState
	resumeWatches func() // non-nil while the fault delays watch events
}

type injectorState int

const (
	waiting  injectorState = iota // The fault has not been injected yet.
	injected                      // The fault was injected, and may be over by now.
	canceled                      // The step ended without the request that the fault targets.
)

func (j *injector) is(state injectorState) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state == state
}

// inject injects the fault into the controller instance i and returns true. If the fault was
// already injected or canceled, inject does nothing and returns false.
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

// cancel prevents the fault from being injected. It has no effect if the fault was already
// injected.
func (j *injector) cancel() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.state == waiting {
		j.state = canceled
	}
}

// catchUp resumes the watches that the fault paused, so that they deliver their pending events. It
// reports whether any watches were paused. when is appended to the message in the trace, for
// example " during its next request".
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

// beforeRequest must be called before the controller's reads and writes are forwarded. Some faults
// pause the controller's watches until its next request. For such a fault, beforeRequest resumes
// the watches, and briefly delays the request so that the events arrive first.
func (j *injector) beforeRequest(i *instance) {
	if j.fault.end == nextRequest && j.catchUp(" during its next request") {
		// Give the events time to reach the cache. The error can be ignored, because the request
		// fails anyway after a crash.
		_ = sleep(i.ctx, 2*briefIdle)
	}
}

// failsRead reports whether the fault requires the given read request to fail. If so, it also marks
// the fault as injected.
func (j *injector) failsRead(i *instance, id readID) bool {
	return j.fault.start == insteadOfRead && id == j.fault.read && j.inject(i)
}

// interceptWrite handles a write request from the controller and returns the response. If the fault
// targets this write, interceptWrite injects the fault. Otherwise, it only forwards the write.
func (j *injector) interceptWrite(i *instance, w *writeRequest) (*http.Response, error) {
	f := j.fault
	if f.write.resource != w.target.resourceName() || !j.is(waiting) {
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
		// The watch event for a write can arrive before the response. So the watches must be paused
		// now, although only the response shows whether the fault targets this write.
		defer holdWatches(i.proxy, f.delayedWatches)()
	}
	response, id, err := w.send()
	if err == nil && f.start == afterWrite && id == f.write && j.inject(i) && (f.crashes || f.losesResponse) {
		// The API server sends this response when it does not know whether a write was stored.
		return errorResponse(apierrors.NewTimeoutError("request did not complete within the allotted timeout", 0)), nil
	}
	return response, err
}

// holdWatches pauses the watches of the given resource until resume is called. If resource is
// allResources, it pauses all watches. Watches of Leases are never paused, so that leader election
// keeps working.
func holdWatches(proxy *faultproxy.Proxy, resource string) (resume func()) {
	return proxy.Add(faultproxy.Rule{Freeze: true, Match: func(r *http.Request) bool {
		t, _ := targetOf(r)
		return faultproxy.IsWatch(r) && !t.isLease() && (resource == allResources || resource == t.resourceName())
	}})
}
