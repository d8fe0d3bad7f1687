package migrate

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// For each set of options, a controller-runtime cache returns the same objects with our informers
// as with client-go's informers.
func TestCacheOptions(t *testing.T) {
	x, y := newRouteFixture(t), newRouteFixture(t)
	for _, f := range []*routeFixture{x, y} {
		for _, name := range []string{"one", "two"} {
			f.createRoute(name, "1s")
			objectMeta := metav1.ObjectMeta{Namespace: f.namespace, Name: name, Labels: map[string]string{"name": name}}
			data := map[string]string{"a": "b"}
			must(t, f.live.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: objectMeta, Data: data}))
			must(t, f.live.Create(t.Context(), &corev1.Secret{ObjectMeta: objectMeta, StringData: data}))
		}
	}
	one := labels.SelectorFromSet(labels.Set{"name": "one"})
	two := fields.SelectorFromSet(fields.Set{"metadata.namespace": y.namespace, "metadata.name": "two"})
	for name, options := range map[string]cache.Options{
		"none":       {},
		"namespaces": {DefaultNamespaces: map[string]cache.Config{x.namespace: {}, y.namespace: {LabelSelector: one}}},
		"by object": {ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}:    {Label: one},
			&corev1.ConfigMap{}: {Field: two},
		}},
		"transform in place":    {DefaultTransform: cache.TransformStripManagedFields()},
		"transform into a copy": {DefaultTransform: annotateCopy},
	} {
		t.Run(name, func(t *testing.T) {
			plain := readAll(t, startCache(t, x, options))
			options.NewInformer = adapter.NewInformerFunc(x.config, adapter.CacheOptions{})
			ours := readAll(t, startCache(t, x, options))
			for read := range plain {
				// Only in these namespaces: the API server creates objects of its own at any time.
				want := objectsIn(t, plain[read], x.namespace, y.namespace)
				got := objectsIn(t, ours[read], x.namespace, y.namespace)
				if len(want) == 0 {
					t.Errorf("%s: got nothing from client-go, want objects to compare with", read)
				}
				if !equality.Semantic.DeepEqual(got, want) {
					t.Errorf("%s: -client-go +ours:\n%s", read, cmp.Diff(want, got))
				}
			}
		})
	}
}

func annotateCopy(object any) (any, error) {
	annotated := object.(client.Object).DeepCopyObject().(client.Object)
	annotated.SetAnnotations(map[string]string{"seen": annotated.GetName()})
	return annotated, nil
}

// The first Get of a kind creates its informer, and passes the caller's own object as an example of the type.
func TestFirstGetLeavesNothingInTheCache(t *testing.T) {
	f := newRouteFixture(t)
	f.createRoute("a", "1s")
	c, err := cache.New(f.config, cache.Options{NewInformer: adapter.NewInformerFunc(f.config, adapter.CacheOptions{})})
	must(t, err)
	runUntilCleanup(t, c.Start)
	waitForSync(t, c)
	labeled := &networking.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"of": "the caller"}}}
	for _, route := range []*networking.ApplicationRoute{labeled, {}} {
		must(t, c.Get(withTimeout(t), f.key("a"), route))
		if len(route.Labels) > 0 {
			t.Errorf("got the labels %v, want none", route.Labels)
		}
	}
}

// withTimeout returns a context for a call that waits for an informer to sync. If the informer
// never syncs, the test fails instead of hanging.
func withTimeout(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func waitForSync(t *testing.T, c cache.Cache) {
	t.Helper()
	if !c.WaitForCacheSync(withTimeout(t)) {
		t.Fatal("got a timeout, want the cache to sync")
	}
}

// startCache returns a running cache with an index of routes by hostname.
func startCache(t *testing.T, f *routeFixture, options cache.Options) cache.Cache {
	t.Helper()
	c, err := cache.New(f.config, options)
	must(t, err)
	hostnames := func(o client.Object) []string { return o.(*networking.ApplicationRoute).Spec.Hostnames }
	must(t, c.IndexField(t.Context(), &networking.ApplicationRoute{}, "hostname", hostnames))
	runUntilCleanup(t, c.Start)
	waitForSync(t, c)
	return c
}

// readAll reads a cache in each way that it offers.
func readAll(t *testing.T, c cache.Cache) map[string]client.ObjectList {
	t.Helper()
	list := func(into client.ObjectList, options ...client.ListOption) client.ObjectList {
		t.Helper()
		must(t, c.List(withTimeout(t), into, options...))
		return into
	}
	ofKind := func(into client.ObjectList, apiVersion, kind string) client.ObjectList {
		into.GetObjectKind().SetGroupVersionKind(schema.FromAPIVersionAndKind(apiVersion, kind+"List"))
		return into
	}
	return map[string]client.ObjectList{
		"routes":                  list(&networking.ApplicationRouteList{}),
		"routes by hostname":      list(&networking.ApplicationRouteList{}, client.MatchingFields{"hostname": "one.example.com"}),
		"unstructured routes":     list(ofKind(&unstructured.UnstructuredList{}, "networking.tejo.dev/v1alpha1", "ApplicationRoute")),
		"ConfigMaps":              list(&corev1.ConfigMapList{}),
		"unstructured ConfigMaps": list(ofKind(&unstructured.UnstructuredList{}, "v1", "ConfigMap")),
		"Secrets":                 list(&corev1.SecretList{}),
		"metadata of Secrets":     list(ofKind(&metav1.PartialObjectMetadataList{}, "v1", "Secret")),
		"Namespaces":              list(&corev1.NamespaceList{}),
		"events for metadata":     addedSecretMetadata(t, c),
	}
}

// addedSecretMetadata returns what an event handler receives as its initial list.
func addedSecretMetadata(t *testing.T, c cache.Cache) client.ObjectList {
	t.Helper()
	secret := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}}
	secrets, err := c.GetInformer(withTimeout(t), secret)
	must(t, err)
	var mu sync.Mutex
	added := &metav1.PartialObjectMetadataList{}
	registration, err := secrets.AddEventHandler(toolscache.ResourceEventHandlerFuncs{AddFunc: func(o any) {
		mu.Lock()
		defer mu.Unlock()
		added.Items = append(added.Items, *o.(*metav1.PartialObjectMetadata))
	}})
	must(t, err)
	poll.Eventually(t, "the event handler to sync", func() error {
		mu.Lock()
		defer mu.Unlock()
		if !registration.HasSynced() {
			return fmt.Errorf("got %d Secrets, want all", len(added.Items))
		}
		return nil
	})
	mu.Lock()
	defer mu.Unlock()
	return added.DeepCopy()
}

// objectsIn returns the items of a list that are in one of the namespaces, or are one of them.
func objectsIn(t *testing.T, list client.ObjectList, namespaces ...string) map[client.ObjectKey]runtime.Object {
	t.Helper()
	items, err := meta.ExtractList(list)
	must(t, err)
	objects := map[client.ObjectKey]runtime.Object{}
	for _, item := range items {
		key := client.ObjectKeyFromObject(item.(client.Object))
		if _, repeated := objects[key]; repeated {
			t.Errorf("got %s twice, want it once", key)
		}
		if slices.Contains(namespaces, key.Namespace) || slices.Contains(namespaces, key.Name) {
			objects[key] = item
		}
	}
	return objects
}
