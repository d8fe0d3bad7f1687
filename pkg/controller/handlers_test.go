package controller

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
)

var ownerKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Foo"}

// enqueued returns the sorted keys in q with their priorities, such as "a/web High".
func enqueued(q *Queue) string {
	var keys []string
	for _, e := range q.Entries() {
		keys = append(keys, e.Key.String()+" "+e.Priority.String())
	}
	slices.Sort(keys)
	return strings.Join(keys, ", ")
}

// sendUpdate passes an update of the object a/web to a handler. The update changes the status, and
// raises the resourceVersion from 5 to 6. The change function can modify the object further.
func sendUpdate(handler cache.ResourceEventHandler, change func(*metav1.ObjectMeta)) {
	before := metav1.ObjectMeta{Namespace: "a", Name: "web", UID: "first", Generation: 1, ResourceVersion: "5"}
	after := before
	after.ResourceVersion = "6"
	change(&after)
	handler.OnUpdate(&corev1.Pod{ObjectMeta: before}, &corev1.Pod{ObjectMeta: after, Status: corev1.PodStatus{Phase: corev1.PodRunning}})
}

func setOwner(kind schema.GroupVersionKind, name string) func(*metav1.ObjectMeta) {
	return func(o *metav1.ObjectMeta) {
		o.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&metav1.ObjectMeta{Name: name}, kind)}
	}
}

func TestEnqueueSelfPassesAStatusUpdate(t *testing.T) {
	q := newQueue(t, Options{})

	sendUpdate(q.EnqueueSelf(), func(*metav1.ObjectMeta) {})

	if got, want := enqueued(q), "a/web Normal"; got != want {
		t.Errorf("enqueued %q, want %q", got, want)
	}
}

func TestIgnoreStatusUpdatesDropsOnlyStatusUpdates(t *testing.T) {
	tests := []struct {
		name   string
		change func(*metav1.ObjectMeta)
		want   string
	}{
		{"status update", func(*metav1.ObjectMeta) {}, ""},
		{"new spec", func(o *metav1.ObjectMeta) { o.Generation++ }, "a/web High"},
		{"resync", func(o *metav1.ObjectMeta) { o.ResourceVersion = "5" }, "a/web Low"},
		{"restore of etcd", func(o *metav1.ObjectMeta) { o.ResourceVersion = "4" }, "a/web High"},
		{"new owner reference", setOwner(ownerKind, "owner"), "a/web High"},
		{"deletion", func(o *metav1.ObjectMeta) { o.DeletionTimestamp = new(metav1.Now()) }, "a/web High"},
		// After a relist, an informer reports an object that was deleted and created again as an update.
		{"recreated object", func(o *metav1.ObjectMeta) { o.UID = "second" }, "a/web High"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			q := newQueue(t, Options{})

			sendUpdate(q.EnqueueSelf().IgnoreStatusUpdates(), test.change)

			if got := enqueued(q); got != test.want {
				t.Errorf("enqueued %q, want %q", got, test.want)
			}
		})
	}
}

func TestInitialListPutsObjectsFirstThatChangedWhileNoControllerRan(t *testing.T) {
	type fields = map[string]any
	ready := func(generation int64) fields {
		return fields{"conditions": []any{fields{"type": "Ready", "observedGeneration": generation}}}
	}
	for _, test := range []struct {
		name      string
		status    fields
		isDeleted bool
		want      string
	}{
		{name: "unchanged", status: fields{"observedGeneration": int64(2)}, want: "web Low"},
		{name: "edited", status: fields{"observedGeneration": int64(1)}, want: "web High"},
		{name: "unchanged according to Ready", status: ready(2), want: "web Low"},
		{name: "edited according to Ready", status: ready(1), want: "web High"},
		{name: "deleted", isDeleted: true, want: "web High"},
		{name: "without a status", want: "web Low"},
	} {
		t.Run(test.name, func(t *testing.T) {
			own, other := newQueue(t, Options{}), newQueue(t, Options{})
			o := &unstructured.Unstructured{Object: fields{"status": test.status}}
			o.SetName("web")
			o.SetGeneration(2)
			if test.isDeleted {
				o.SetDeletionTimestamp(new(metav1.Now()))
			}

			own.EnqueueSelf().OnAdd(o, true)
			other.EnqueueMapped(func(metav1.Object) []cache.ObjectName { return []cache.ObjectName{{Name: "owner"}} }).OnAdd(o, true)

			if got := enqueued(own); got != test.want {
				t.Errorf("enqueued %q, want %q", got, test.want)
			}
			if got := enqueued(other); got != "owner Low" {
				t.Errorf("for another controller's object: enqueued %q, want owner Low", got)
			}
		})
	}
}

func TestFilterDropsOnlyUpdates(t *testing.T) {
	update := func(change func(*metav1.ObjectMeta)) func(EventHandler) {
		return func(h EventHandler) { sendUpdate(h, change) }
	}
	newSpec, o := update(func(o *metav1.ObjectMeta) { o.Generation++ }), &metav1.ObjectMeta{Name: "web"}
	never := func(_, _ metav1.Object) bool { return false }
	for _, test := range []struct {
		name string
		send func(EventHandler)
		want int
	}{
		{"new spec", newSpec, 1},
		{"new label", update(func(o *metav1.ObjectMeta) { o.Labels = map[string]string{"a": "b"} }), 0},
		{"resync", update(func(o *metav1.ObjectMeta) { o.ResourceVersion = "5" }), 0},
		{"recreated object", update(func(o *metav1.ObjectMeta) { o.UID = "second" }), 1},
		{"creation", func(h EventHandler) { h.OnAdd(o, false) }, 1},
		{"deletion", func(h EventHandler) { h.OnDelete(o) }, 1},
		{"all filters must pass", func(h EventHandler) { newSpec(h.Filter(never).Filter(GenerationChanged)) }, 0},
	} {
		q := newQueue(t, Options{})

		test.send(q.EnqueueSelf().Filter(GenerationChanged))

		if got := q.Len(); got != test.want {
			t.Errorf("%s: got %d queued keys, want %d", test.name, got, test.want)
		}
	}
}

// For some kinds, the API server never increments the generation, even if the spec changes.
func TestIgnoreStatusUpdatesDoesNotRelyOnTheGeneration(t *testing.T) {
	type fields = map[string]any
	untyped := func(content fields) metav1.Object { return &unstructured.Unstructured{Object: content} }
	type private struct {
		metav1.ObjectMeta
		Status, spec string
	}
	external := corev1.ServiceSpec{ExternalName: "example.com"}
	balanced := corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}}}
	const ignored, reconciled = "", "web High"

	tests := []struct {
		name          string
		before, after metav1.Object
		want          string
	}{
		{
			name:   "data of a ConfigMap",
			before: &corev1.ConfigMap{},
			after:  &corev1.ConfigMap{Data: map[string]string{"a": "b"}},
			want:   reconciled,
		},
		{
			name:   "spec of a Service",
			before: &corev1.Service{},
			after:  &corev1.Service{Spec: external},
			want:   reconciled,
		},
		{
			name:   "spec and status, as after a relist",
			before: &corev1.Service{},
			after:  &corev1.Service{Spec: external, Status: balanced},
			want:   reconciled,
		},
		{
			name:   "status of a Service",
			before: &corev1.Service{Spec: external},
			after:  &corev1.Service{Spec: external, Status: balanced},
			want:   ignored,
		},
		{
			name:   "a field that a Transform drops",
			before: &corev1.Service{Status: balanced},
			after:  &corev1.Service{Status: balanced},
			want:   reconciled,
		},
		{
			name:   "only metadata is cached",
			before: &metav1.PartialObjectMetadata{},
			after:  &metav1.PartialObjectMetadata{},
			want:   reconciled,
		},
		{
			name:   "it has become undecodable",
			before: &corev1.Service{Spec: external, Status: balanced},
			after:  &corev1.Service{},
			want:   reconciled,
		},
		{
			name:   "an unexported field",
			before: &private{},
			after:  &private{Status: "new", spec: "new"},
			want:   reconciled,
		},
		{
			name:   "unstructured data",
			before: untyped(fields{"data": "old"}),
			after:  untyped(fields{"data": "new"}),
			want:   reconciled,
		},
		{
			name:   "unstructured data and status",
			before: untyped(fields{}),
			after:  untyped(fields{"data": "new", "status": "new"}),
			want:   reconciled,
		},
		{
			name:   "unstructured status",
			before: untyped(fields{"spec": "old"}),
			after:  untyped(fields{"spec": "old", "status": "new"}),
			want:   ignored,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			q := newQueue(t, Options{})
			for version, o := range map[string]metav1.Object{"5": test.before, "6": test.after} {
				o.SetName("web")
				o.SetGeneration(1)
				o.SetResourceVersion(version)
			}

			q.EnqueueSelf().IgnoreStatusUpdates().OnUpdate(test.before, test.after)

			if got := enqueued(q); got != test.want {
				t.Errorf("enqueued %q, want %q", got, test.want)
			}
		})
	}
}

func TestEnqueueOwnerFollowsTheControllerReference(t *testing.T) {
	owners := cache.NewStore(cache.MetaNamespaceKeyFunc)
	for _, owner := range []*metav1.ObjectMeta{{Namespace: "a", Name: "namespaced"}, {Name: "cluster-scoped"}} {
		if err := owners.Add(owner); err != nil {
			t.Fatal(err)
		}
	}
	tests := []struct {
		name   string
		change func(*metav1.ObjectMeta)
		want   string
	}{
		{"namespaced owner", setOwner(ownerKind, "namespaced"), "a/namespaced Normal"},
		{"cluster-scoped owner", setOwner(ownerKind, "cluster-scoped"), "cluster-scoped Normal"},
		{"owner of another kind", setOwner(ownerKind.GroupVersion().WithKind("Bar"), "cluster-scoped"), ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			q := newQueue(t, Options{})

			sendUpdate(q.EnqueueOwner(ownerKind, owners), test.change)

			if got := enqueued(q); got != test.want {
				t.Errorf("enqueued %q, want %q", got, test.want)
			}
		})
	}
}

func TestUpdateEnqueuesTheKeysOfTheOldAndTheNewObject(t *testing.T) {
	q := newQueue(t, Options{})
	handler := q.EnqueueMapped(func(o metav1.Object) []cache.ObjectName {
		return []cache.ObjectName{{Name: "version-" + o.GetResourceVersion()}}
	})

	sendUpdate(handler, func(*metav1.ObjectMeta) {})

	if got, want := enqueued(q), "version-5 Normal, version-6 Normal"; got != want {
		t.Errorf("enqueued %q, want %q", got, want)
	}
}

func TestEnqueueKeepsTheUpdateThatFixesAPanickingObject(t *testing.T) {
	q := newQueue(t, Options{})
	handler := q.EnqueueMapped(func(o metav1.Object) []cache.ObjectName {
		return []cache.ObjectName{{Name: o.GetFinalizers()[0]}} // panics for the old version
	})

	sendUpdate(handler, func(o *metav1.ObjectMeta) { o.Finalizers = []string{"fixed"} })

	if got, want := enqueued(q), "fixed Normal"; got != want {
		t.Errorf("enqueued %q, want %q", got, want)
	}
}

func TestEnqueueKeepsTheFormerDependentOfAnObjectThatStartsToPanic(t *testing.T) {
	q := newQueue(t, Options{})
	handler := q.EnqueueMapped(func(o metav1.Object) []cache.ObjectName {
		if len(o.GetFinalizers()) > 0 {
			panic("a bug in the mapping function")
		}
		return []cache.ObjectName{{Name: "former"}}
	})
	defer func() {
		if recover() == nil {
			t.Error("got no panic, want one for the informer to report")
		}
		if got, want := enqueued(q), "former Normal"; got != want {
			t.Errorf("enqueued %q, want %q", got, want)
		}
	}()

	sendUpdate(handler, func(o *metav1.ObjectMeta) { o.Finalizers = []string{"new"} })
}

func TestRunRejectsAnUnknownIndex(t *testing.T) {
	q := newQueue(t, Options{})
	indexer := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{"secret": cache.MetaNamespaceIndexFunc})
	q.EnqueueByIndex(indexer, "configmap")

	err := q.Run(t.Context(), returning(nil))

	const want = `index "configmap" does not exist: add it, or use one of ["secret"]`
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Run returned %v, want an error with %q", err, want)
	}
}

// A scope removes its indexes when its context is canceled, which can happen before Run begins.
func TestRunAcceptsAMissingIndexOnceItIsCanceled(t *testing.T) {
	q := newQueue(t, Options{})
	q.EnqueueByIndex(cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{}), "configmap")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if err := q.Run(ctx, returning(nil)); err != nil {
		t.Errorf("Run returned %v, want nil", err)
	}
}

func TestReconcilesMayCreateHandlersAndTheQueueKeepsNone(t *testing.T) {
	q := newQueue(t, Options{})
	if err := q.Validate(); err != nil {
		t.Fatal(err)
	}

	var reconciles sync.WaitGroup
	for range 4 {
		reconciles.Go(func() { q.EnqueueByIndex(cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil), "secret") })
	}
	reconciles.Wait()

	if got := len(q.indexes.indexes); got != 0 {
		t.Errorf("the queue keeps %d indexers, want none", got)
	}
}

// uncertainStore behaves like the indexer of package shared after a write with an unknown outcome.
type uncertainStore struct{ cache.Store }

func (s uncertainStore) GetByKey(key string) (any, bool, error) {
	item, found, _ := s.Store.GetByKey(key)
	return item, found, errors.New("a write has failed")
}

func TestEnqueueOwnerKeepsTheEventIfTheListerFails(t *testing.T) {
	q, owners := newQueue(t, Options{}), uncertainStore{cache.NewStore(cache.MetaNamespaceKeyFunc)}
	if err := owners.Add(&metav1.ObjectMeta{Namespace: "a", Name: "owner"}); err != nil {
		t.Fatal(err)
	}

	sendUpdate(q.EnqueueOwner(ownerKind, owners), setOwner(ownerKind, "owner"))

	if got, want := enqueued(q), "a/owner Normal"; got != want {
		t.Errorf("enqueued %q, want %q", got, want)
	}
}
