package manager

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/steadwatch/steadwatch/pkg/internal/apipath"
)

// apiServer is an in-memory API server behind an http.RoundTripper, so that it works in a synctest
// bubble. It serves get, list, watch, create and update for any namespaced resource, in JSON.
// Objects can be deleted only with the delete method. No event is sent when an object stops
// matching a selector. The tests with a real API server are in test/e2e/manager.
type apiServer struct {
	mu       sync.Mutex
	objects  map[objectKey]*unstructured.Unstructured
	history  []change // the resourceVersion of a change is its index plus one
	watches  map[*watcher]bool
	rejected func(request) bool
	hanging  func(request) bool
}

type objectKey struct{ resource, namespace, name string }

type change struct {
	key       objectKey
	eventType watch.EventType
	object    *unstructured.Unstructured
}

// request is a parsed HTTP request. The namespace is empty in a request for all namespaces, and the
// name is empty in a request for a collection.
type request struct {
	objectKey
	method   string
	isWatch  bool
	selector labels.Selector
}

func (r request) selects(key objectKey, o *unstructured.Unstructured) bool {
	return key.resource == r.resource &&
		(r.namespace == "" || key.namespace == r.namespace) &&
		(r.name == "" || key.name == r.name) &&
		r.selector.Matches(labels.Set(o.GetLabels()))
}

type watcher struct {
	request request
	changes chan change
	silent  bool // true if the watch stays open but delivers nothing
}

func newAPIServer() *apiServer {
	return &apiServer{objects: map[objectKey]*unstructured.Unstructured{}, watches: map[*watcher]bool{}}
}

// reject makes matching requests fail with status 403, until it is called again. Matching watches
// that are already open stay open, but never deliver another event.
func (s *apiServer) reject(matches func(request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejected = matches
	for w := range s.watches {
		w.silent = w.silent || matches != nil && matches(w.request)
	}
}

// hang makes new matching requests hang without a response. After hang(nil), later requests are
// served again.
func (s *apiServer) hang(matches func(request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hanging = matches
}

// put creates or replaces an object, and waits until the managers have reacted.
func (s *apiServer) put(t *testing.T, resource string, o metav1.Object) {
	t.Helper()
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	s.store(objectKey{resource, o.GetNamespace(), o.GetName()}, &unstructured.Unstructured{Object: content})
	s.mu.Unlock()
	synctest.Wait()
}

// delete removes an object that exists, and waits until the managers have reacted.
func (s *apiServer) delete(key objectKey) {
	s.mu.Lock()
	s.publish(change{key: key, eventType: watch.Deleted, object: s.objects[key].DeepCopy()})
	delete(s.objects, key)
	s.mu.Unlock()
	synctest.Wait()
}

// list returns the objects of a resource.
func (s *apiServer) list(resource string) []*unstructured.Unstructured {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.selected(request{objectKey: objectKey{resource: resource}, selector: labels.Everything()})
}

func (s *apiServer) RoundTrip(r *http.Request) (*http.Response, error) {
	query := r.URL.Query()
	path, isResource := apipath.Parse(r.URL.Path)
	selector, err := labels.Parse(query.Get("labelSelector"))
	if err != nil || !isResource || path.Subresource != "" {
		return failure(http.StatusBadRequest, metav1.StatusReasonBadRequest)
	}
	parsed := request{
		objectKey: objectKey{namespace: path.Namespace, resource: path.Resource.Resource, name: path.Name},
		method:    r.Method,
		isWatch:   query.Has("watch"),
		selector:  selector,
	}
	if name, found := strings.CutPrefix(query.Get("fieldSelector"), "metadata.name="); found {
		parsed.name = name
	}

	s.mu.Lock()
	hanging := s.hanging
	s.mu.Unlock()
	if hanging != nil && hanging(parsed) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.rejected != nil && s.rejected(parsed):
		return failure(http.StatusForbidden, metav1.StatusReasonForbidden)
	case r.Method == http.MethodPatch:
		return failure(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed)
	case r.Method != http.MethodGet:
		return s.write(parsed, r.Body)
	case parsed.isWatch:
		return s.watch(r.Context(), parsed, query)
	case path.Name == "":
		metadata := metav1.ListMeta{ResourceVersion: strconv.Itoa(len(s.history))}
		return respond(http.StatusOK, map[string]any{"metadata": metadata, "items": s.selected(parsed)})
	case s.objects[parsed.objectKey] == nil:
		return failure(http.StatusNotFound, metav1.StatusReasonNotFound)
	}
	return respond(http.StatusOK, s.objects[parsed.objectKey])
}

// The caller must hold the lock when it calls the methods below.

func (s *apiServer) selected(r request) []*unstructured.Unstructured {
	objects := []*unstructured.Unstructured{}
	for key, o := range s.objects {
		if r.selects(key, o) {
			objects = append(objects, o)
		}
	}
	return objects
}

func (s *apiServer) write(r request, body io.ReadCloser) (*http.Response, error) {
	defer body.Close()
	o := &unstructured.Unstructured{}
	if err := json.NewDecoder(body).Decode(o); err != nil {
		return nil, err
	}
	key := objectKey{r.resource, r.namespace, o.GetName()}
	if stored := s.objects[key]; stored != nil && stored.GetResourceVersion() != o.GetResourceVersion() {
		return failure(http.StatusConflict, metav1.StatusReasonConflict)
	}
	s.store(key, o)
	return respond(http.StatusOK, o)
}

func (s *apiServer) store(key objectKey, o *unstructured.Unstructured) {
	c := change{key: key, eventType: watch.Modified, object: o}
	if s.objects[key] == nil {
		c.eventType = watch.Added
	}
	s.objects[key] = o
	s.publish(c)
}

// publish gives a change its resourceVersion, and sends it to the watches.
func (s *apiServer) publish(c change) {
	s.history = append(s.history, c)
	c.object.SetResourceVersion(strconv.Itoa(len(s.history)))
	for w := range s.watches {
		w.send(c)
	}
}

func (w *watcher) send(c change) {
	if !w.silent && w.request.selects(c.key, c.object) {
		w.changes <- c
	}
}

// watch streams the changes after the query's resourceVersion, until its timeoutSeconds or until ctx is canceled.
func (s *apiServer) watch(ctx context.Context, r request, query url.Values) (*http.Response, error) {
	since, versionErr := strconv.Atoi(query.Get("resourceVersion"))
	timeout, timeoutErr := time.ParseDuration(query.Get("timeoutSeconds") + "s")
	if versionErr != nil || timeoutErr != nil {
		return failure(http.StatusBadRequest, metav1.StatusReasonBadRequest)
	}
	w := &watcher{request: r, changes: make(chan change, 100)} // more than any test makes at once
	for _, c := range s.history[since:] {
		w.send(c)
	}
	s.watches[w] = true
	ctx, end := context.WithCancel(ctx)
	timer := time.AfterFunc(timeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !w.silent {
			end()
		}
	})
	context.AfterFunc(ctx, func() {
		timer.Stop()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watches, w)
		close(w.changes)
	})

	body, writer := io.Pipe()
	go func() {
		defer writer.Close()
		for c := range w.changes {
			if json.NewEncoder(writer).Encode(map[string]any{"type": c.eventType, "object": c.object}) != nil {
				return // the client has closed the body
			}
		}
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {runtime.ContentTypeJSON}}, Body: body}, nil
}

func respond(code int, body any) (*http.Response, error) {
	response := httptest.NewRecorder()
	response.Header().Set("Content-Type", runtime.ContentTypeJSON)
	response.WriteHeader(code)
	if err := json.NewEncoder(response).Encode(body); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

func failure(code int32, reason metav1.StatusReason) (*http.Response, error) {
	return respond(int(code), metav1.Status{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"},
		Status:   metav1.StatusFailure,
		Code:     code,
		Reason:   reason,
		Message:  string(reason),
	})
}
