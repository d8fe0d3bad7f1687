package sweep

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// recorder keeps every version of the objects that a step or the controller of a run writes. It
// watches the API server directly, so it also sees the changes that others make to those objects.
type recorder struct {
	ctx        context.Context // The watches end with this context.
	scope      scope
	normalizer *compare.Normalizer
	// onChange is called for each event. before is nil for a new object, and after for a deleted one.
	onChange func(before, after *unstructured.Unstructured)
	fail     func(error)

	watchMu sync.Mutex // This is held while a watch starts, and guards watched.
	watched map[schema.GroupResource]bool

	mu       sync.Mutex
	events   []event           // The events of all objects of the watched resources.
	included map[objectID]bool // The objects that belong to the run.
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

// watch starts watching a resource, unless the recorder does so already. It has to be called before
// each write.
func (r *recorder) watch(resource schema.GroupVersionResource) error {
	r.watchMu.Lock()
	defer r.watchMu.Unlock()
	if r.watched[resource.GroupResource()] {
		return nil
	}
	client, options := r.clientFor(resource)
	options.ResourceVersion = "0"
	w, err := client.Watch(r.ctx, options)
	if err != nil {
		return err
	}
	r.watched[resource.GroupResource()] = true
	go r.follow(resource, w)
	return nil
}

// clientFor returns the client and the options that select a resource's objects within the scope.
func (r *recorder) clientFor(resource schema.GroupVersionResource) (dynamic.ResourceInterface, metav1.ListOptions) {
	key, options := objectKey{resource: resource}, metav1.ListOptions{}
	switch {
	case r.scope.isClusterWide:
	case resource == namespaces:
		options.FieldSelector = "metadata.name=" + r.scope.namespace
	default:
		key.namespace = r.scope.namespace
	}
	return r.scope.cluster.clientFor(key), options
}

// follow records the events of a resource until the run ends.
func (r *recorder) follow(resource schema.GroupVersionResource, w watch.Interface) {
	latest := map[objectID]*unstructured.Unstructured{}
	for {
		for e := range w.ResultChan() {
			o, ok := e.Object.(*unstructured.Unstructured)
			if !ok || e.Type == watch.Error {
				break
			}
			r.record(latest, newEvent(resource, o, e.Type == watch.Deleted))
		}
		w.Stop()

		// The API server ends the watches of a custom resource when its CRD is updated.
		err := sleep(r.ctx, pollInterval)
		if err == nil {
			w, err = r.relist(resource, latest)
		}
		if err != nil {
			r.fail(fmt.Errorf("the sweep's own watch of %s has ended: %w", resource.GroupResource(), err))
			return
		}
	}
}

// relist records what has changed since a watch has ended, and returns a new watch.
func (r *recorder) relist(resource schema.GroupVersionResource, latest map[objectID]*unstructured.Unstructured) (watch.Interface, error) {
	client, options := r.clientFor(resource)
	list, err := client.List(r.ctx, options)
	if apierrors.IsNotFound(err) { // The new CRD no longer serves this version.
		if resource, err = r.scope.cluster.preferredVersion(resource); err == nil {
			client, options = r.clientFor(resource)
			list, err = client.List(r.ctx, options)
		}
	}
	if err != nil {
		return nil, err
	}
	missing := maps.Clone(latest)
	for i := range list.Items {
		e := newEvent(resource, &list.Items[i], false)
		switch known := latest[e.id]; {
		case known == nil, revision(known) != revision(e.object):
			r.record(latest, e)
		case len(compare.ChangedPaths(known, e.object)) > 0: // The new CRD prunes or defaults a field on each read.
			e.object.SetResourceVersion(list.GetResourceVersion())
			r.record(latest, e)
		}
		delete(missing, e.id)
	}
	for _, o := range missing {
		o = o.DeepCopy()
		o.SetResourceVersion(list.GetResourceVersion())
		r.record(latest, newEvent(resource, o, true))
	}
	options.ResourceVersion = list.GetResourceVersion()
	return client.Watch(r.ctx, options)
}

func newEvent(resource schema.GroupVersionResource, o *unstructured.Unstructured, isDeleted bool) event {
	return event{objectID{resource.GroupResource(), o.GetNamespace(), o.GetName()}, o, isDeleted}
}

// record keeps an event, and applies it to the latest objects of its resource.
func (r *recorder) record(latest map[objectID]*unstructured.Unstructured, e event) {
	r.normalizer.AddObject(e.object)
	r.normalizer.SetDeleted(e.object, e.isDeleted)
	r.mu.Lock()
	r.events = append(r.events, e)
	r.mu.Unlock()

	before := latest[e.id]
	e.applyTo(latest)
	if after := latest[e.id]; before != nil || after != nil {
		r.onChange(before, after)
	}
}

// resources returns the resources that a step or the controller has written, in the form deployments.apps.
func (r *recorder) resources() sets.Set[string] {
	r.mu.Lock()
	defer r.mu.Unlock()
	resources := sets.New[string]()
	for id := range r.included {
		resources.Insert(id.resource.String())
	}
	return resources
}

// include adds an object to the history of the run, together with its earlier versions.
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

// revision returns the resourceVersion of an object as a number. The control plane has one etcd, so
// this number orders the versions of all objects.
func revision(o *unstructured.Unstructured) int64 {
	n, _ := strconv.ParseInt(o.GetResourceVersion(), 10, 64) // every stored object has a number
	return n
}

// history holds events in the order in which the API server has stored them.
type history []event

// splitAt returns the events up to a revision, and the versions that were stored after it.
func (h history) splitAt(last int64) (until history, later Objects) {
	for _, e := range h {
		if revision(e.object) <= last {
			until = append(until, e)
		} else {
			later = append(later, e.object)
		}
	}
	return until, later
}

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

// latest returns the objects that exist after the last event.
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

// hadDeletedOwner reports whether an owner of an object had been deleted, or was being deleted,
// when this version of the object was stored.
func (h history) hadDeletedOwner(o *unstructured.Unstructured) bool {
	return slices.ContainsFunc(h, func(e event) bool {
		isOwner := slices.ContainsFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.UID == e.object.GetUID() })
		return isOwner && revision(e.object) < revision(o) && (e.isDeleted || e.object.GetDeletionTimestamp() != nil)
	})
}
