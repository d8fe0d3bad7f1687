package sweep

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy"
)

// observer is the interceptor of a run's controller. It notes what that reads and writes, and lets the fault strike after its write.
type observer struct {
	run *run

	writing     sync.Mutex // passes on one write at a time, so that a crash has one place among them
	strikeAfter *writeID   // nil unless the fault is waiting for that write; guarded by writing

	leasing sync.Mutex  // is held while a Lease is created, which must not wait for those
	leases  []objectKey // that the latest instance has created; guarded by leasing

	mu      sync.Mutex
	read    sets.Set[string] // the resources that the latest instance has listed or watched
	watched sets.Set[string] // by any instance
}

func (o *observer) intercept(i *instance, r *http.Request, next http.RoundTripper) (*http.Response, error) {
	run := o.run
	t, isResource := targetOf(r)
	switch {
	case t.isIncidental():
		return run.forwardConfined(i, r, next)
	case t.isLease():
		return o.forwardLease(i, r, t, next)
	}
	defer run.activity.noteRequest(r.Method + r.URL.Path)()
	if !isResource || r.URL.Query().Has("dryRun") {
		return next.RoundTrip(r)
	}
	if run.fault.until == nextRequest && run.catchUp(" during its next request") {
		_ = sleep(i.ctx, 2*moment) // for the events to reach the cache; after a crash the request fails anyway
	}
	if r.Method != http.MethodGet {
		return o.write(i, r, t, next)
	}
	response, err := run.forwardConfined(i, r, next)
	if err == nil && response.StatusCode == http.StatusOK && t.name == "" {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.read.Insert(t.resourceName())
		if faultproxy.IsWatch(r) {
			o.watched.Insert(t.resourceName())
		}
	}
	return response, err
}

func (o *observer) readResources() sets.Set[string] {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.read.Clone()
}

func (o *observer) watchedResources() sets.Set[string] {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.watched.Clone()
}

// forgetInstance waits for the last write of an instance that has crashed. It deletes the Leases that the instance has created, so
// that the next leader does not have to wait for them to expire.
func (o *observer) forgetInstance(ctx context.Context) error {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.leasing.Lock()
	defer o.leasing.Unlock()
	for _, lease := range o.leases {
		if err := o.run.cluster.remove(ctx, lease); err != nil {
			return err
		}
	}
	o.leases = nil
	o.mu.Lock()
	defer o.mu.Unlock()
	o.read.Clear()
	return nil
}

// admit returns an error for a write that must not reach the API server.
func (o *observer) admit(i *instance, r *http.Request, t target) error {
	if err := o.run.checkInScope(t.objectKey); err != nil {
		o.run.fail(fmt.Errorf("the controller sends %s %s: %w", r.Method, r.URL.Path, err))
	}
	return i.ctx.Err() // it has crashed, or the run has failed
}

// forwardLease passes on a request of leader election, which is neither activity nor subject to faults.
func (o *observer) forwardLease(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	if r.Method == http.MethodGet || r.Method == http.MethodPut {
		return o.run.forwardConfined(i, r, next)
	}
	o.leasing.Lock()
	defer o.leasing.Unlock()
	if err := o.admit(i, r, t); err != nil {
		return nil, err
	}
	response, lease, err := roundTripJSON(r.WithContext(o.run.ctx), next)
	if err == nil && response.StatusCode == http.StatusCreated {
		o.leases = append(o.leases, objectKey{t.resource, t.namespace, lease.GetName()})
	}
	return response, err
}

// write passes a write on, and lets the fault strike if it is the one that the fault follows.
func (o *observer) write(i *instance, r *http.Request, t target, next http.RoundTripper) (*http.Response, error) {
	run, fault := o.run, o.run.fault
	o.writing.Lock()
	defer o.writing.Unlock()
	if err := o.admit(i, r, t); err != nil {
		return nil, err
	}
	// The event of a write can overtake its response, so watches have to be late before it is known whether this is that write.
	catchUp := func() {}
	if fault.late != "" && o.strikeAfter != nil && o.strikeAfter.resource == t.resourceName() {
		catchUp = holdWatches(i.proxy, fault.late)
	}
	response, id, err := o.forwardWrite(r.WithContext(run.ctx), t, next) // a crash must not leave it open whether it is stored
	if err != nil || o.strikeAfter == nil || id != *o.strikeAfter {
		catchUp()
		return response, err
	}

	o.strikeAfter = nil
	if fault.late == "" {
		catchUp = nil
	}
	run.journal.noteFault(fault.describe())
	if fault.crash {
		i.crash()
	}
	run.faultState.strike(catchUp)
	if fault.crash || fault.lose {
		return timeoutResponse(), nil
	}
	return response, nil
}

// cancelFault keeps the fault from striking, unless it has already.
func (o *observer) cancelFault() {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.strikeAfter = nil
}

// holdWatches makes the watches of a resource late, or those of allResources. Leader election goes on.
func holdWatches(proxy *faultproxy.Proxy, resource string) (catchUp func()) {
	return proxy.Add(faultproxy.Rule{Freeze: true, Match: func(r *http.Request) bool {
		t, _ := targetOf(r)
		return faultproxy.IsWatch(r) && !t.isLease() && (resource == allResources || resource == t.resourceName())
	}})
}

// forwardWrite passes a write on. If that has changed something, it adds it to the journal, and returns its ID.
func (o *observer) forwardWrite(r *http.Request, t target, next http.RoundTripper) (_ *http.Response, id writeID, err error) {
	run := o.run
	before, err := o.beforeWrite(t)
	if err != nil {
		run.fail(err)
		return nil, id, err
	}
	response, after, err := roundTripJSON(r, next)
	switch {
	case err != nil:
		return nil, id, err
	case response.StatusCode == http.StatusNotFound:
		return response, id, nil
	case response.StatusCode >= http.StatusMultipleChoices:
		run.journal.note(fmt.Sprintf("rejected %s: %v", r.Method, after.Object["message"]))
		return response, id, nil
	case t.subresource != "" && t.subresource != "status" && t.subresource != "eviction": // such as scale, which has its own kind
		if after, err = run.cluster.get(run.ctx, t.objectKey); err != nil {
			return nil, id, err
		}
	}

	w, hasChanged := o.classify(r.Method, t, before, after)
	if !hasChanged {
		return response, id, nil
	}
	if w.stored != nil {
		run.recorder.include(objectKey{t.resource, t.namespace, w.stored.GetName()}, w.verb == "create")
	}
	if !run.ignored.hasChange(w.object, w.fields) {
		run.activity.noteChange()
	}
	return response, run.journal.add(w), nil
}

// beforeWrite lets the recorder see a write, and returns the object that it is about, or nil.
func (o *observer) beforeWrite(t target) (*unstructured.Unstructured, error) {
	switch err := o.run.recorder.watch(t.resource); {
	case apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err): // the controller has to get that response itself
		return nil, nil
	case err != nil || t.name == "":
		return nil, err
	}
	return o.run.cluster.get(o.run.ctx, t.objectKey)
}

// classify says what a successful write has done.
func (o *observer) classify(method string, t target, before, after *unstructured.Unstructured) (w write, hasChanged bool) {
	w.resource, w.part = t.resourceName(), t.subresource
	switch {
	case method == http.MethodDelete && t.name == "":
		items, _ := after.Object["items"].([]any)
		w.verb, w.object = "delete", "a collection of "+w.resource
		return w, len(items) > 0
	case method == http.MethodDelete || t.subresource == "eviction" || after == nil:
		if before == nil || before.GetDeletionTimestamp() != nil {
			return w, false
		}
		w.verb, w.stored = "delete", before
	case before == nil:
		w.verb, w.stored = "create", after
	default:
		w.fields = changedFields(before, after)
		isOfStatus := func(path string) bool { return strings.HasPrefix(path, ".status") }
		if t.subresource != "status" && o.run.cluster.hasStatusSubresource(t.resource) { // then another writer has come in between
			w.fields = slices.DeleteFunc(w.fields, isOfStatus)
		}
		if len(w.fields) == 0 {
			return w, false
		}
		w.verb, w.stored = "update", after
		w.isRollout = !reflect.DeepEqual(podTemplate(before), podTemplate(after))
		w.isOfStatus = slices.ContainsFunc(w.fields, isOfStatus)
	}
	w.object = nameOf(w.stored, o.run.namespace)
	return w, true
}

// roundTripJSON returns the response, and the object in it. Every client understands JSON, whatever it has asked for.
func roundTripJSON(r *http.Request, next http.RoundTripper) (*http.Response, *unstructured.Unstructured, error) {
	r.Header.Set("Accept", "application/json")
	r.Header.Del("Accept-Encoding") // so that the transport decompresses
	response, err := next.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	object := &unstructured.Unstructured{}
	_ = json.Unmarshal(body, &object.Object) // some errors are plain text
	return response, object, nil
}
