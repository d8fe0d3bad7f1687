package shared

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// unstartedConfigMaps returns informers for the namespaces a and b that are never started, as in a
// unit test.
func unstartedConfigMaps(t *testing.T) *Informer[*corev1.ConfigMap] {
	scope := NewFactory(&rest.Config{}, FactoryOptions{Namespaces: []string{"b", "a"}}).NewScope(t.Context())
	return Namespaced[*corev1.ConfigMap](scope, corev1.SchemeGroupVersion.WithResource("configmaps"), Options{})
}

func configMap(namespace, name, version string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, ResourceVersion: version}}
}

func TestIndexerSpansNamespaces(t *testing.T) {
	store := unstartedConfigMaps(t).GetIndexer()
	lister := corelisters.NewConfigMapLister(store)

	inA := configMap("a", "x", "1")
	inB := configMap("b", "y", "9")
	gone := configMap("b", "gone", "8")
	undecodable := &informer.UndecodableError{PartialObjectMetadata: metav1.PartialObjectMetadata{ObjectMeta: gone.ObjectMeta}}
	err := errors.Join(
		store.Replace([]any{inA, gone}, "5"),
		store.Update(undecodable),
		store.Delete(undecodable),
		store.Add(inB),
		store.Update(inB),
		store.Resync(),
	)
	if err != nil {
		t.Fatal(err)
	}

	if got, _, err := store.Get(inA); got != inA {
		t.Errorf("Get: got %v and the error %v, want %v", got, err, inA)
	}
	if _, err := lister.ConfigMaps("b").Get("gone"); !apierrors.IsNotFound(err) {
		t.Errorf("Get of a deleted object: got the error %v, want NotFound", err)
	}
	if _, err := lister.ConfigMaps("c").Get("x"); err == nil || apierrors.IsNotFound(err) {
		t.Errorf("Get in a namespace that is not watched: got the error %v, want one other than NotFound", err)
	}
	if got, err := lister.List(labels.Everything()); !slices.Equal(got, []*corev1.ConfigMap{inA, inB}) {
		t.Errorf("List: got %v and the error %v, want a/x and b/y", got, err)
	}
	if got := store.LastStoreSyncResourceVersion(); got != "5" {
		t.Errorf("got the resourceVersion %q, want 5, that of the namespace that is furthest behind", got)
	}
	keysInB, err := store.IndexKeys(cache.NamespaceIndex, "b")
	if err != nil {
		t.Fatal(err)
	}
	for method, c := range map[string]struct{ got, want []string }{
		"IndexKeys":           {keysInB, []string{"b/y"}},
		"ListKeys":            {store.ListKeys(), []string{"a/x", "b/y"}},
		"ListIndexFuncValues": {store.ListIndexFuncValues(cache.NamespaceIndex), []string{"a", "b"}},
		"GetIndexers":         {slices.Collect(maps.Keys(store.GetIndexers())), []string{cache.NamespaceIndex}},
	} {
		slices.Sort(c.got)
		if diff := cmp.Diff(c.want, c.got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", method, diff)
		}
	}
}

func TestListErrorCanBeUnitTested(t *testing.T) {
	configMaps := unstartedConfigMaps(t)
	bad := &informer.UndecodableError{}
	bad.Namespace, bad.Name = "b", "bad"
	if err := configMaps.GetIndexer().Add(bad); err != nil {
		t.Fatal(err)
	}

	if err := configMaps.ListError("a", nil); err != nil {
		t.Errorf("got the error %q for the namespace a, want none", err)
	}
	if err := configMaps.ListError(metav1.NamespaceAll, nil); !informer.IsUndecodable(err) {
		t.Errorf("got the error %v for all namespaces, want an UndecodableError", err)
	}
}

func TestListReturnsTheHealthyObjectsWithItsError(t *testing.T) {
	configMaps := unstartedConfigMaps(t)
	good := configMap("b", "good", "1")
	bad := &informer.UndecodableError{}
	bad.Namespace = "b"
	bad.Name = "bad"
	for _, o := range []any{good, bad} {
		if err := configMaps.GetIndexer().Add(o); err != nil {
			t.Fatal(err)
		}
	}

	for _, namespace := range []string{"b", metav1.NamespaceAll} {
		if got, err := configMaps.List(namespace, nil); len(got) != 1 || got[0] != good || !informer.IsUndecodable(err) {
			t.Errorf("namespace %q: got %v and the error %v, want the healthy object and an UndecodableError", namespace, got, err)
		}
	}
}
