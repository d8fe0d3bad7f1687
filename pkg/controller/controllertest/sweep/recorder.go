package sweep

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
)

// recorder keeps every version of the objects of a run, which are those that a step or the controller writes. It watches the API
// server directly, and so also has the changes that others make to them.
type recorder struct {
	ctx       context.Context // ends the watches
	cluster   *cluster
	namespace string // "" for all
	onChange  func(before, after *unstructured.Unstructured)
	fail      func(error)

	starting sync.Mutex // held while a watch starts
	watched  map[schema.GroupResource]bool

	mu       sync.Mutex
	events   []event // of all objects of those resources
	included map[objectID]bool
	created  []objectKey
}

// objectID is an objectKey without the version of the API.
type objectID struct {
	resource        schema.GroupResource
	namespace, name string
}

func (k objectKey) id() objectID { return objectID{k.resource.GroupResource(), k.namespace, k.name} }

type event struct {
	id        objectID
	object    *unstructured.Unstructured
	isDeleted bool
}

// watch has to be called before each write of a resource.
func (r *recorder) watch(resource schema.GroupVersionResource) error {
	r.starting.Lock()
	defer r.starting.Unlock()
	if r.watched[resource.GroupResource()] {
		return nil
	}
	key, options := objectKey{resource: resource, namespace: r.namespace}, metav1.ListOptions{ResourceVersion: "0"}
	if resource == namespaces && r.namespace != "" {
		key.namespace, options.FieldSelector = "", "metadata.name="+r.namespace
	}
	w, err := r.cluster.clientFor(key).Watch(r.ctx, options)
	if err != nil {
		return err
	}
	r.watched[resource.GroupResource()] = true
	go r.receive(resource.GroupResource(), w)
	return nil
}

func (r *recorder) receive(resource schema.GroupResource, w watch.Interface) {
	defer w.Stop()
	latest := map[objectID]*unstructured.Unstructured{}
	for e := range w.ResultChan() {
		o, ok := e.Object.(*unstructured.Unstructured)
		if !ok || e.Type == watch.Error {
			break
		}
		id := objectID{resource, o.GetNamespace(), o.GetName()}
		r.mu.Lock()
		r.events = append(r.events, event{id, o, e.Type == watch.Deleted})
		r.mu.Unlock()
		if e.Type == watch.Deleted {
			o = nil
		}
		r.onChange(latest[id], o)
		latest[id] = o
	}
	if r.ctx.Err() == nil {
		r.fail(fmt.Errorf("the sweep's own watch of %s has ended", resource))
	}
}

// resources returns those that a step or the controller has written, in the form deployments.apps.
func (r *recorder) resources() sets.Set[string] {
	r.mu.Lock()
	defer r.mu.Unlock()
	resources := sets.New[string]()
	for id := range r.included {
		resources.Insert(id.resource.String())
	}
	return resources
}

// include makes an object one of the run, with its earlier versions.
func (r *recorder) include(key objectKey, isCreated bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.included[key.id()] = true
	if isCreated && !slices.Contains(r.created, key) {
		r.created = append(r.created, key)
	}
}

// createdObjects returns the objects that the run has created, oldest first.
func (r *recorder) createdObjects() []objectKey {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.created)
}

// history returns the changes of the run's objects, in the order in which they were stored.
func (r *recorder) history() history {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := slices.DeleteFunc(slices.Clone(r.events), func(e event) bool { return !r.included[e.id] })
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(revision(a.object), revision(b.object)) })
	return events
}

// secrets returns every version of the Secrets in the run's namespace, whoever has written them.
func (r *recorder) secrets() (versions Objects) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events {
		if e.id.resource == secrets.GroupResource() {
			versions = append(versions, e.object)
		}
	}
	return versions
}

// revision orders the versions of all objects, because the control plane has one etcd.
func revision(o *unstructured.Unstructured) int64 {
	n, _ := strconv.ParseInt(o.GetResourceVersion(), 10, 64) // every stored object has a number
	return n
}

type history []event

// replay calls visit for each change, until that returns an error.
func (h history) replay(visit func(before, after Objects) error) error {
	current := map[objectID]*unstructured.Unstructured{}
	var before Objects
	for _, e := range h {
		e.applyTo(current)
		after := slices.Collect(maps.Values(current))
		if err := visit(before, after); err != nil {
			return err
		}
		before = after
	}
	return nil
}

func (h history) latest() Objects {
	current := map[objectID]*unstructured.Unstructured{}
	for _, e := range h {
		e.applyTo(current)
	}
	return slices.Collect(maps.Values(current))
}

func (e event) applyTo(objects map[objectID]*unstructured.Unstructured) {
	if e.isDeleted {
		delete(objects, e.id)
	} else {
		objects[e.id] = e.object
	}
}

// isGarbage reports whether the owner of a version of an object had been deleted, or was being deleted, when that was stored.
func (h history) isGarbage(o *unstructured.Unstructured) bool {
	return slices.ContainsFunc(h, func(e event) bool {
		isOwner := slices.ContainsFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.UID == e.object.GetUID() })
		return isOwner && revision(e.object) < revision(o) && (e.isDeleted || e.object.GetDeletionTimestamp() != nil)
	})
}
