package sweep

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// interceptor handles the API requests of the controller under test. It restricts the requests to
// the run's namespace, records them, and passes them to the fault injector.
type interceptor struct {
	*observer
	injector *injector

	// writeMu serializes the controller's writes, so that each write is clearly before or after a
	// crash.
	writeMu sync.Mutex

	// leaseMu guards leases, and is held while a Lease is created. It is separate from writeMu,
	// because leader election must not wait for other writes.
	leaseMu sync.Mutex
	leases  []objectKey // the Leases that the controller created since its last start
}

// intercept handles one HTTP request from the controller. It records reads and writes, and can
// inject a fault into them. Other requests, such as Events and dry runs, are only forwarded.
func (c *interceptor) intercept(i *instance, r *http.Request, next http.RoundTripper) (*http.Response, error) {
	t, isResource := targetOf(r)
	switch {
	case t.isUntracked():
		return c.scope.forward(r, next)
	case t.isLease():
		return c.forwardLease(i, r, t, next)
	}
	defer c.activity.noteRequest(r.Method + r.URL.Path)()
	if !isResource || r.URL.Query().Has("dryRun") {
		return next.RoundTrip(r)
	}
	c.injector.beforeRequest(i)
	if r.Method == http.MethodGet {
		return c.forwardRead(i, r, t, next)
	}
	return c.forwardWrite(i, r, t, next)
}

func (c *interceptor) forwardRead(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	isWatch := faultproxy.IsWatch(r)
	if !isWatch && c.injector.failsRead(i, c.recordRead(r, t)) {
		return internalErrorResponse(), nil
	}
	response, err := c.scope.forward(r, next)
	if err != nil {
		return nil, err
	}
	isWebSocket := response.StatusCode == http.StatusSwitchingProtocols
	if t.name == "" && (response.StatusCode == http.StatusOK || isWebSocket) {
		c.requests.addListed(t.resourceName(), isWatch)
	}
	return response, nil
}

// checkWrite returns an error if a write must not reach the API server. This is the case if the
// controller instance i has crashed, or if the target is outside the run's scope. A write outside
// the scope also fails the whole run.
func (c *interceptor) checkWrite(i *instance, r *http.Request, t target) error {
	if err := c.scope.checkWrite(t.objectKey); err != nil {
		c.fail(fmt.Errorf("the controller sends %s %s: %w", r.Method, r.URL.Path, err))
	}
	return i.ctx.Err()
}

// forwardLease forwards a request for a leader election Lease, and remembers the Leases that the
// controller creates. These requests never get faults and do not reset the idle time.
func (c *interceptor) forwardLease(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	if r.Method == http.MethodGet || r.Method == http.MethodPut {
		return c.scope.forward(r, next)
	}
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	if err := c.checkWrite(i, r, t); err != nil {
		return nil, err
	}
	response, lease, err := roundTripJSON(r.WithContext(c.ctx), next)
	if err == nil && response.StatusCode == http.StatusCreated {
		c.leases = append(c.leases, objectKey{t.resource, t.namespace, lease.GetName()})
	}
	return response, err
}

// cleanUpInstance cleans up after the controller has stopped. It waits for any write that is still
// in flight. It then deletes the Leases that the controller created, so that the restarted
// controller does not have to wait for them to expire.
func (c *interceptor) cleanUpInstance(ctx context.Context) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	for _, lease := range c.leases {
		if err := c.scope.cluster.remove(ctx, lease); err != nil {
			return err
		}
	}
	c.leases = nil
	c.requests.clearListed()
	return nil
}

func (c *interceptor) forwardWrite(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if err := c.checkWrite(i, r, t); err != nil {
		return nil, err
	}
	before, err := c.prepareWrite(t)
	if err != nil {
		c.fail(err)
		return nil, err
	}
	// Use the run's context, so that a crash does not cancel the request. Otherwise, it would be
	// unknown whether the write was stored.
	return c.injector.interceptWrite(i, &writeRequest{c.observer, r.WithContext(c.ctx), t, next, before})
}
