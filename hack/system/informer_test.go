package system

import (
	"errors"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	listers "github.com/steadwatch/steadwatch/pkg/generated/listers/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var resource = networking.SchemeGroupVersion.WithResource("applicationroutes")

func route(name, timeout string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "networking.tejo.dev/v1alpha1", "kind": "ApplicationRoute", "metadata": map[string]any{"name": name},
		"spec": map[string]any{"hostnames": []any{name + ".example.com"}, "backends": []any{map[string]any{"service": "s", "port": int64(80)}}, "timeout": timeout},
	}}
}

func TestUndecodable(t *testing.T) {
	ctx := t.Context()
	namespace := cluster(t).Namespace(t)
	routes := dynamic.NewForConfigOrDie(cluster(t).Config()).Resource(resource).Namespace(namespace)
	for name, timeout := range map[string]string{"good": "5s", "bad": "1"} {
		if _, err := routes.Create(ctx, route(name, timeout), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	told := make(chan string, 100)
	i, err := informer.New[*networking.ApplicationRoute](cluster(t).Config(), resource, informer.Options{Namespace: namespace})
	if err != nil {
		t.Fatal(err)
	}
	_, err = cache.NewTypedSharedIndexInformer[*networking.ApplicationRoute](i).AddTypedEventHandler(cache.TypedResourceEventHandlerDetailedFuncs[*networking.ApplicationRoute]{
		AddFunc:    func(o *networking.ApplicationRoute, initial bool) { told <- "added " + o.Name },
		UpdateFunc: func(_, o *networking.ApplicationRoute) { told <- "updated " + o.Name },
		DeleteFunc: func(o cache.DeletedObject[*networking.ApplicationRoute]) { told <- "deleted " + o.GetObjectName().Name },
	})
	if err != nil {
		t.Fatal(err)
	}
	go i.RunWithContext(ctx)
	expect := func(want ...string) {
		t.Helper()
		got := map[string]bool{}
		for range want {
			select {
			case s := <-told:
				got[s] = true
			case <-time.After(time.Minute):
				t.Fatalf("got %v, want %v", got, want)
			}
		}
		for _, w := range want {
			if !got[w] {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	}
	get := func(name, want string) {
		t.Helper()
		o, err := listers.NewApplicationRouteLister(i.GetIndexer()).ApplicationRoutes(namespace).Get(name)
		var undecodable *informer.UndecodableError
		got := ""
		switch {
		case errors.As(err, &undecodable):
			got = undecodable.Error()
		case apierrors.IsNotFound(err):
			got = "not found"
		case err != nil:
			got = err.Error()
		default:
			got = o.Spec.Timeout.Duration.String()
		}
		if got != want {
			t.Fatalf("%s: got %q, want %q", name, got, want)
		}
	}
	change := func(name, timeout string) {
		t.Helper()
		if _, err := routes.Patch(ctx, name, "application/merge-patch+json", []byte(`{"spec":{"timeout":"`+timeout+`"}}`), metav1.PatchOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	expect("added good")
	get("good", "5s")
	get("bad", `/spec/timeout is "1": time: missing unit in duration "1"`)
	change("good", "7")
	expect("updated good")
	get("good", `/spec/timeout is "7": time: missing unit in duration "7"`)
	change("bad", "2s")
	expect("added bad")
	get("bad", "2s")
	change("good", "8s")
	expect("updated good")
	get("good", "8s")
	change("good", "9")
	expect("updated good")
	if err := routes.Delete(ctx, "good", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	expect("deleted good")
	get("good", "not found")
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("not within a minute: ", what)
		}
	}
}

// An object that leaves the selector while it is undecodable is gone, and one that comes into it is there.
func TestSelector(t *testing.T) {
	namespace := cluster(t).Namespace(t)
	routes := dynamic.NewForConfigOrDie(cluster(t).Config()).Resource(resource).Namespace(namespace)
	patch := func(body string) {
		t.Helper()
		if _, err := routes.Patch(t.Context(), "r", "application/merge-patch+json", []byte(body), metav1.PatchOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	r := route("r", "5s")
	r.SetLabels(map[string]string{"in": "yes"})
	if _, err := routes.Create(t.Context(), r, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	i, err := informer.New[*networking.ApplicationRoute](cluster(t).Config(), resource, informer.Options{Namespace: namespace, LabelSelector: "in=yes"})
	if err != nil {
		t.Fatal(err)
	}
	go i.RunWithContext(t.Context())
	is := func(want string) {
		t.Helper()
		eventually(t, want, func() bool {
			_, err := listers.NewApplicationRouteLister(i.GetIndexer()).ApplicationRoutes(namespace).Get("r")
			_, cached, _ := i.GetStore().GetByKey(namespace + "/r")
			switch {
			case err == nil:
				return want == "good" && cached
			case apierrors.IsNotFound(err):
				return want == "gone" && !cached
			}
			return want == "bad" && errors.As(err, new(*informer.UndecodableError))
		})
	}
	is("good")
	patch(`{"spec":{"timeout":"1"}}`)
	is("bad")
	patch(`{"metadata":{"labels":{"in":"no"}}}`)
	is("gone")
	patch(`{"metadata":{"labels":{"in":"yes"}}}`)
	is("bad")
	patch(`{"metadata":{"labels":{"in":"no"}},"spec":{"timeout":"1s"}}`)
	is("gone")
	patch(`{"metadata":{"labels":{"in":"yes"}}}`)
	is("good")
}
