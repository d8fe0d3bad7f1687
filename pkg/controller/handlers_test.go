package controller

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
)

var ownerKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Foo"}

// enqueued returns the keys in q with their priorities, such as "a/web High".
func enqueued(q *Queue) string {
	var keys []string
	for _, e := range q.Entries() {
		keys = append(keys, e.Key.String()+" "+e.Priority.String())
	}
	return strings.Join(keys, ", ")
}

// sendUpdate passes an update of the object a/web to a handler. The resourceVersion goes from 5 to 6, and change makes
// any other difference.
func sendUpdate(handler cache.ResourceEventHandler, change func(*metav1.ObjectMeta)) {
	before := metav1.ObjectMeta{Namespace: "a", Name: "web", UID: "first", Generation: 1, ResourceVersion: "5"}
	after := before
	after.ResourceVersion = "6"
	change(&after)
	handler.OnUpdate(&before, &after)
}

func setOwner(kind schema.GroupVersionKind, name string) func(*metav1.ObjectMeta) {
	return func(o *metav1.ObjectMeta) {
		o.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&metav1.ObjectMeta{Name: name}, kind)}
	}
}

func TestEnqueueSelfIgnoresOnlyStatusUpdates(t *testing.T) {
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

			sendUpdate(q.EnqueueSelf(), test.change)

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

func TestEnqueueKeepsTheUpdateThatFixesAPanickingObject(t *testing.T) {
	q := newQueue(t, Options{})
	handler := q.Enqueue(func(o metav1.Object) []cache.ObjectName {
		return []cache.ObjectName{{Name: o.GetFinalizers()[0]}} // panics for the old version
	})

	sendUpdate(handler, func(o *metav1.ObjectMeta) { o.Finalizers = []string{"fixed"} })

	if got, want := enqueued(q), "fixed Normal"; got != want {
		t.Errorf("enqueued %q, want %q", got, want)
	}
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
