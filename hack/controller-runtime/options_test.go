package operator

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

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
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// reads is what a cache with these options answers.
func reads(t *testing.T, options cache.Options) map[string]client.ObjectList {
	c, err := cache.New(admin, options)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.IndexField(t.Context(), &networking.ApplicationRoute{}, "host", func(o client.Object) []string {
		return o.(*networking.ApplicationRoute).Spec.Hostnames
	}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go c.Start(t.Context())
	c.WaitForCacheSync(ctx)

	got := map[string]client.ObjectList{}
	list := func(name string, l client.ObjectList, o ...client.ListOption) {
		t.Helper()
		if err := c.List(ctx, l, o...); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		got[name] = l
	}
	untyped := func(group, kind string) *unstructured.UnstructuredList {
		l := &unstructured.UnstructuredList{}
		l.SetGroupVersionKind(schema.FromAPIVersionAndKind(group, kind+"List"))
		return l
	}
	metadata := &metav1.PartialObjectMetadataList{}
	metadata.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("SecretList"))
	list("routes", &networking.ApplicationRouteList{})
	list("routes of a host", &networking.ApplicationRouteList{}, client.MatchingFields{"host": "x.example.com"})
	list("routes, untyped", untyped("networking.tejo.dev/v1alpha1", "ApplicationRoute"))
	list("config maps", &corev1.ConfigMapList{})
	list("config maps, untyped", untyped("v1", "ConfigMap"))
	list("secrets", &corev1.SecretList{})
	list("metadata of secrets", metadata)
	list("namespaces", &corev1.NamespaceList{})

	// What handlers are told of metadata.
	secret := &metav1.PartialObjectMetadata{}
	secret.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	i, err := c.GetInformer(ctx, secret)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	told := &metav1.PartialObjectMetadataList{}
	_, err = i.AddEventHandler(toolscache.ResourceEventHandlerFuncs{AddFunc: func(o any) {
		mu.Lock()
		defer mu.Unlock()
		told.Items = append(told.Items, *o.(*metav1.PartialObjectMetadata))
	}})
	if err != nil {
		t.Fatal(err)
	}
	within(5*time.Second, func() bool { mu.Lock(); defer mu.Unlock(); return len(told.Items) >= len(metadata.Items) })
	got["told"] = told
	return got
}

// The cache reads the same with our informers, whatever its options are.
func TestOptions(t *testing.T) {
	for _, namespace := range []string{"x", "y"} {
		create(t, namespace, map[string]string{"x": "1s", "y": "2s"})
		for _, name := range []string{"one", "two"} {
			m := metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: map[string]string{"name": name}}
			if err := live.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: m, Data: map[string]string{"a": "b"}}); err != nil {
				t.Fatal(err)
			}
			if err := live.Create(t.Context(), &corev1.Secret{ObjectMeta: m, StringData: map[string]string{"a": "b"}}); err != nil {
				t.Fatal(err)
			}
		}
	}
	one := labels.SelectorFromSet(labels.Set{"name": "one"})
	for name, options := range map[string]cache.Options{
		"none":       {},
		"namespaces": {DefaultNamespaces: map[string]cache.Config{"x": {}, "y": {LabelSelector: one}}},
		"by object": {ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}:    {Label: one},
			&corev1.ConfigMap{}: {Field: fields.SelectorFromSet(fields.Set{"metadata.namespace": "y", "metadata.name": "two"})},
		}},
		"transform": {DefaultTransform: cache.TransformStripManagedFields()},
		"transform into another": {DefaultTransform: func(o any) (any, error) {
			o = o.(client.Object).DeepCopyObject()
			m, err := meta.Accessor(o)
			m.SetAnnotations(map[string]string{"seen": m.GetName()})
			return o, err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			plain := reads(t, options)
			options.NewInformer = informer.NewInformerFunc(admin, informer.Options{})
			for what, got := range reads(t, options) {
				ours, _ := meta.ExtractList(got)
				theirs, _ := meta.ExtractList(plain[what])
				if len(ours) != len(theirs) {
					t.Errorf("%s: %d objects in place of %d", what, len(ours), len(theirs))
				}
				for _, want := range theirs {
					same := func(o runtime.Object) bool { return equality.Semantic.DeepEqual(o, want) }
					if !slices.ContainsFunc(ours, same) {
						t.Errorf("%s: not as in plain controller-runtime: %.200v", what, want)
					}
				}
			}
		})
	}
}

// The first Get of a kind makes an informer of it, with the caller's own object as an example of its type.
func TestFirstGet(t *testing.T) {
	create(t, "first", map[string]string{"a": "1s"})
	c, err := cache.New(admin, cache.Options{NewInformer: informer.NewInformerFunc(admin, informer.Options{})})
	if err != nil {
		t.Fatal(err)
	}
	go c.Start(t.Context())
	c.WaitForCacheSync(t.Context())
	key := client.ObjectKey{Namespace: "first", Name: "a"}
	for _, o := range []*networking.ApplicationRoute{{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"of": "the caller"}}}, {}} {
		if err := c.Get(t.Context(), key, o); err != nil || len(o.Labels) > 0 {
			t.Errorf("%v, %v", o.Labels, err)
		}
	}
}
