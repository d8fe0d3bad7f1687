package sweep

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// observer intercepts the API requests of the controller under test. It restricts the requests to
// the run's namespace, records them, and passes them to the fault injector.
type observer struct {
	*environment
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
func (o *observer) intercept(i *instance, r *http.Request, next http.RoundTripper) (*http.Response, error) {
	t, isResource := targetOf(r)
	switch {
	case t.isUntracked():
		return o.scope.forward(r, next)
	case t.isLease():
		return o.forwardLease(i, r, t, next)
	}
	defer o.activity.noteRequest(r.Method + r.URL.Path)()
	if !isResource || r.URL.Query().Has("dryRun") {
		return next.RoundTrip(r)
	}
	o.injector.beforeRequest(i)
	if r.Method == http.MethodGet {
		return o.forwardRead(i, r, t, next)
	}
	return o.forwardWrite(i, r, t, next)
}

func (o *observer) forwardRead(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	isWatch := faultproxy.IsWatch(r)
	if !isWatch && o.injector.failsRead(i, o.recordRead(r, t)) {
		return internalErrorResponse(), nil
	}
	response, err := o.scope.forward(r, next)
	if err != nil {
		return nil, err
	}
	isWebSocket := response.StatusCode == http.StatusSwitchingProtocols
	if t.name == "" && (response.StatusCode == http.StatusOK || isWebSocket) {
		o.requests.addListed(t.resourceName(), isWatch)
	}
	return response, nil
}

// recordRead adds a GET or LIST request to the request log and returns its ID.
func (o *observer) recordRead(r *http.Request, t target) readID {
	description := o.normalizer.Name(t.resourceName(), t.namespace, t.name)
	if t.name != "" {
		return o.requests.addRead("get", strings.TrimSpace(description+" "+t.subresource))
	}
	query := r.URL.Query()
	selectors := o.normalizer.Text(strings.Trim(query.Get("labelSelector")+","+query.Get("fieldSelector"), ","))
	return o.requests.addRead("list", strings.TrimSpace(strings.TrimSuffix(description, "/*")+" "+selectors))
}

// checkWrite returns an error if a write must not reach the API server. This is the case if the
// controller instance i has crashed, or if the target is outside the run's scope. A write outside
// the scope also fails the whole run.
func (o *observer) checkWrite(i *instance, r *http.Request, t target) error {
	if err := o.scope.checkWrite(t.objectKey); err != nil {
		o.fail(fmt.Errorf("the controller sends %s %s: %w", r.Method, r.URL.Path, err))
	}
	return i.ctx.Err()
}

// forwardLease forwards a request for a leader election Lease, and remembers the Leases that the
// controller creates. These requests never get faults and do not reset the idle time.
func (o *observer) forwardLease(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	if r.Method == http.MethodGet || r.Method == http.MethodPut {
		return o.scope.forward(r, next)
	}
	o.leaseMu.Lock()
	defer o.leaseMu.Unlock()
	if err := o.checkWrite(i, r, t); err != nil {
		return nil, err
	}
	response, lease, err := roundTripJSON(r.WithContext(o.ctx), next)
	if err == nil && response.StatusCode == http.StatusCreated {
		o.leases = append(o.leases, objectKey{t.resource, t.namespace, lease.GetName()})
	}
	return response, err
}

// cleanUpInstance cleans up after the controller has stopped. It waits for any write that is still
// in flight. It then deletes the Leases that the controller created, so that the restarted
// controller does not have to wait for them to expire.
func (o *observer) cleanUpInstance(ctx context.Context) error {
	o.writeMu.Lock()
	defer o.writeMu.Unlock()
	o.leaseMu.Lock()
	defer o.leaseMu.Unlock()
	for _, lease := range o.leases {
		if err := o.scope.cluster.remove(ctx, lease); err != nil {
			return err
		}
	}
	o.leases = nil
	o.requests.clearListed()
	return nil
}

func (o *observer) forwardWrite(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	o.writeMu.Lock()
	defer o.writeMu.Unlock()
	if err := o.checkWrite(i, r, t); err != nil {
		return nil, err
	}
	before, err := o.prepareWrite(t)
	if err != nil {
		o.fail(err)
		return nil, err
	}
	// Use the run's context, so that a crash does not cancel the request. Otherwise, it would be
	// unknown whether the write was stored.
	return o.injector.interceptWrite(i, t, &writeRequest{o.environment, r.WithContext(o.ctx), t, next, before})
}

// prepareWrite makes the recorder watch the resource of an upcoming write. It returns the current
// version of the target object, or nil if the object does not exist or the target is a collection.
func (o *observer) prepareWrite(t target) (*unstructured.Unstructured, error) {
	switch err := o.recorder.watch(t.resource); {
	case apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err):
		return nil, nil // Forward the write, so that the API server returns the error.
	case err != nil || t.name == "":
		return nil, err
	}
	return o.scope.cluster.get(o.ctx, t.objectKey)
}

// writeRequest is an intercepted write request from the controller. It implements pendingWrite.
type writeRequest struct {
	*environment
	request *http.Request
	target  target
	next    http.RoundTripper
	before  *unstructured.Unstructured // the object before the write, or nil
}

// send sends the write to the API server. If the write changed something, send records the write
// and returns its ID. Otherwise, it returns the zero ID.
func (r *writeRequest) send() (*http.Response, writeID, error) {
	response, after, err := roundTripJSON(r.request, r.next)
	switch {
	case err != nil || response.StatusCode == http.StatusNotFound:
		return response, writeID{}, err
	case response.StatusCode >= http.StatusMultipleChoices:
		r.traceRejection(response, after)
		return response, writeID{}, nil
	case r.respondsWithAnotherKind():
		if after, err = r.scope.cluster.get(r.ctx, r.target.objectKey); err != nil {
			return nil, writeID{}, err
		}
	}

	w, hasChanged := r.classify(after)
	if !hasChanged {
		return response, writeID{}, nil
	}
	if w.stored != nil {
		r.recorder.include(objectKey{r.target.resource, r.target.namespace, w.stored.GetName()}, w.verb == "create")
	}
	r.noteChange(w.object, w.paths)
	r.requests.addWrite(w)
	r.trace.addWrite(w)
	return response, w.writeID, nil
}

// predict returns the ID that send would return, without changing anything in the cluster. It uses
// a dry run where possible.
func (r *writeRequest) predict() (writeID, error) {
	t := r.target
	switch {
	case r.request.Method == http.MethodDelete && t.name == "":
		return r.requests.nextID(r.collectionID()), nil
	case r.request.Method == http.MethodDelete:
		// The API server ignores the dryRun query parameter if a DELETE has a body.
		w, _ := r.classify(nil)
		return w.writeID, nil
	case r.respondsWithAnotherKind() && r.before != nil:
		// The response to a dry run would not show the change.
		id := writeID{verb: "update", resource: t.resourceName(), object: r.normalizer.NameOf(r.before), subresource: t.subresource}
		return r.requests.nextID(id), nil
	}
	dryRun, err := dryRunOf(r.request)
	if err != nil {
		return writeID{}, err
	}
	response, after, err := roundTripJSON(dryRun, r.next)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		return writeID{}, err
	}
	w, _ := r.classify(after)
	return w.writeID, nil
}

// respondsWithAnotherKind reports whether the response to this write contains a different kind than
// the changed object. For example, a write to the scale subresource returns a Scale.
func (r *writeRequest) respondsWithAnotherKind() bool {
	return !slices.Contains([]string{"", "status", "eviction"}, r.target.subresource)
}

func (r *writeRequest) collectionID() writeID {
	resource := r.target.resourceName()
	return writeID{verb: "delete", resource: resource, object: "a collection of " + resource}
}

// classify determines whether a successful write created, updated or deleted an object, and which
// fields it changed. after is the object after the write. If the write changed nothing, classify
// returns the zero value and false.
func (r *writeRequest) classify(after *unstructured.Unstructured) (_ write, hasChanged bool) {
	t, before := r.target, r.before
	w := write{writeID: writeID{resource: t.resourceName(), subresource: t.subresource}}
	hasStatusSubresource := r.scope.cluster.hasStatusSubresource(t.resource)
	switch {
	case r.request.Method == http.MethodDelete && t.name == "":
		return r.classifyCollection(after)

	case r.request.Method == http.MethodDelete || t.subresource == "eviction" || after == nil:
		if before == nil || before.GetDeletionTimestamp() != nil {
			return write{}, false
		}
		w.verb, w.stored = "delete", before

	case before == nil:
		w.verb, w.stored = "create", after
		w.changesStatus = !hasStatusSubresource && after.Object["status"] != nil

	default:
		paths := compare.ChangedPaths(before, after)
		// This write cannot change the status, so any status change came from another client.
		if hasStatusSubresource && t.subresource != "status" {
			paths = slices.DeleteFunc(paths, compare.IsStatus)
		}
		if len(paths) == 0 {
			return write{}, false
		}
		w.verb, w.stored, w.paths = "update", after, r.normalizePaths(paths)
		w.isRollout = compare.IsRollout(before, after, r.normalizer, r.ignore)
		w.changesStatus = slices.ContainsFunc(paths, compare.IsStatus)
	}
	r.normalizer.AddObject(w.stored)
	w.object = r.normalizer.NameOf(w.stored)
	w.writeID = r.requests.nextID(w.writeID)
	return w, true
}

// classifyCollection returns a description of a DeleteCollection request, based on the list of
// deleted objects in the response. It also tells the recorder to track these objects. It returns
// false if nothing was deleted.
func (r *writeRequest) classifyCollection(response *unstructured.Unstructured) (w write, hasChanged bool) {
	list, err := response.ToList()
	if err != nil {
		return write{}, false
	}
	items := slices.DeleteFunc(list.Items, func(o unstructured.Unstructured) bool { return o.GetDeletionTimestamp() != nil })
	if len(items) == 0 {
		return write{}, false
	}
	for _, item := range items {
		// The items in a list of a built-in type have no kind.
		item.SetKind(strings.TrimSuffix(response.GetKind(), "List"))
		r.normalizer.AddObject(&item)
		r.recorder.include(objectKey{r.target.resource, item.GetNamespace(), item.GetName()}, false)
		w.deletedNames = append(w.deletedNames, r.normalizer.NameOf(&item))
	}
	w.writeID = r.requests.nextID(r.collectionID())
	return w, true
}

// traceRejection records in the trace that the API server rejected the write. status is the decoded
// response body.
func (r *writeRequest) traceRejection(response *http.Response, status *unstructured.Unstructured) {
	t := r.target
	rejection := action{isFrequent: true}
	rejection.text = "rejected " + r.request.Method + " " + r.normalizer.Name(t.resourceName(), t.namespace, t.name)
	// Omit the message of a conflict, which is long and always the same.
	if status.Object["reason"] == "Conflict" {
		rejection.text += " because of a conflict"
	} else {
		rejection.detail = fmt.Sprint(response.StatusCode, " ", status.Object["message"])
	}
	r.trace.add(rejection)
}
