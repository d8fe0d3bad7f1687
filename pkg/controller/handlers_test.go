package controller

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
)

// enqueued returns what a handler enqueues for an update.
func enqueued(handler func(*Queue) cache.ResourceEventHandler, update func(*metav1.ObjectMeta)) string {
	q := NewQueue("x", Options{})
	defer q.ShutDown()
	before := metav1.ObjectMeta{Namespace: "a", Name: "x", Generation: 1, ResourceVersion: "5"}
	after := before
	after.ResourceVersion = "6"
	update(&after)
	handler(q).OnUpdate(&before, &after)
	var keys []string
	for _, e := range q.Entries() {
		keys = append(keys, fmt.Sprint(e.Key, " ", e.Priority))
	}
	return strings.Join(keys, ", ")
}

func TestHandlers(t *testing.T) {
	type meta = metav1.ObjectMeta
	kind := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Foo"}
	owners := cache.NewStore(cache.MetaNamespaceKeyFunc)
	_ = owners.Replace([]any{&meta{Namespace: "a", Name: "namespaced"}, &meta{Name: "cluster"}}, "")
	ownedBy := func(name string, kind schema.GroupVersionKind) func(*meta) {
		return func(o *meta) {
			o.OwnerReferences = append(o.OwnerReferences, *metav1.NewControllerRef(&meta{Name: name}, kind))
		}
	}
	self := (*Queue).EnqueueSelf
	owner := func(q *Queue) cache.ResourceEventHandler { return q.EnqueueOwner(kind, owners) }
	fragile := func(q *Queue) cache.ResourceEventHandler {
		return q.Enqueue(func(o metav1.Object) []cache.ObjectName { return []cache.ObjectName{{Name: o.GetFinalizers()[0]}} })
	}
	for _, c := range []struct{ reason, got, want string }{
		{"a status update", enqueued(self, func(*meta) {}), ""},
		{"a new spec", enqueued(self, func(o *meta) { o.Generation++ }), "a/x High"},
		{"a resync", enqueued(self, func(o *meta) { o.ResourceVersion = "5" }), "a/x Low"},
		{"a restore of etcd", enqueued(self, func(o *meta) { o.ResourceVersion = "4" }), "a/x High"},
		{"a new owner reference", enqueued(self, ownedBy("o", kind)), "a/x High"},
		{"a deletion", enqueued(self, func(o *meta) { o.DeletionTimestamp = new(metav1.Now()) }), "a/x High"},
		{"an owner with another name", enqueued(owner, ownedBy("namespaced", kind)), "a/namespaced Normal"},
		{"a cluster-scoped owner", enqueued(owner, ownedBy("cluster", kind)), "cluster Normal"},
		{"an owner of another kind", enqueued(owner, ownedBy("cluster", kind.GroupVersion().WithKind("Bar"))), ""},
		{"the fix for an object that caused a panic", enqueued(fragile, func(o *meta) { o.Finalizers = []string{"f"} }), "f Normal"},
	} {
		if c.got != c.want {
			t.Errorf("%s: enqueued %q, want %q", c.reason, c.got, c.want)
		}
	}
}

func TestUnknownIndex(t *testing.T) {
	q := NewQueue("x", Options{})
	defer q.ShutDown()
	q.EnqueueByIndex(cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{"secret": cache.MetaNamespaceIndexFunc}), "secert")
	if err := q.Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), `index "secert" does not exist: add it, or use one of ["secret"]`) {
		t.Error(err)
	}
}
