package sweep

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// observer records what happens during one run: the requests of the controller, and the changes to
// the objects.
type observer struct {
	ctx  context.Context
	fail context.CancelCauseFunc // aborts the run with an error

	scope      scope
	ignore     compare.IgnoreList
	normalizer *compare.Normalizer

	activity *activity
	recorder *recorder
	requests *requestLog
	trace    *trace
}

// noteChange resets the idle timer because the named object changed. It does nothing if all changed
// fields are in the ignore list. paths lists the changed fields, and is empty if the object was
// created or deleted.
func (o *observer) noteChange(object string, paths []string) {
	if !o.ignore.IgnoresChange(object, paths) {
		o.activity.noteChange()
	}
}

// onEvent passes a watch event from the recorder to noteChange. before is nil if the object was
// created, and after is nil if it was deleted.
func (o *observer) onEvent(before, after *unstructured.Unstructured) {
	var paths []string
	if before != nil && after != nil {
		paths = o.normalizePaths(compare.ChangedPaths(before, after))
	}
	o.noteChange(o.normalizer.NameOf(cmp.Or(after, before)), paths)
}

func (o *observer) normalizePaths(paths []string) (normalized []string) {
	for _, path := range paths {
		normalized = append(normalized, o.normalizer.Text(path))
	}
	return normalized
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

// writeRequest is an intercepted write request from the controller.
type writeRequest struct {
	*observer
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
	r.trace.add(action{text: w.verb + " " + w.object, paths: w.paths, isFrequent: w.subresource == "status"})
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
	t := r.target
	before := r.before
	w := write{writeID: writeID{resource: t.resourceName(), subresource: t.subresource}}
	hasStatusSubresource := r.scope.cluster.hasStatusSubresource(t.resource)
	switch {
	case r.request.Method == http.MethodDelete && t.name == "":
		return r.classifyCollection(after)

	case r.request.Method == http.MethodDelete || t.subresource == "eviction" || after == nil:
		if before == nil || before.GetDeletionTimestamp() != nil {
			return write{}, false
		}
		w.verb = "delete"
		w.stored = before

	case before == nil:
		w.verb = "create"
		w.stored = after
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
		w.verb = "update"
		w.stored = after
		w.paths = r.normalizePaths(paths)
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
