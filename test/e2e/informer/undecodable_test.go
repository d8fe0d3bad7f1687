package informer

import (
	"errors"
	"fmt"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	listers "github.com/steadwatch/steadwatch/pkg/generated/listers/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// untypedRoute returns an ApplicationRoute, which is undecodable if timeout is not a valid
// duration.
func untypedRoute(name, timeout string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "networking.tejo.dev/v1alpha1",
		"kind":       "ApplicationRoute",
		"metadata":   map[string]any{"name": name},
		"spec": map[string]any{
			"hostnames": []any{name + ".example.com"},
			"backends":  []any{map[string]any{"service": "s", "port": int64(80)}},
			"timeout":   timeout,
		},
	}}
}

// TestUndecodable checks what handlers and listers see when an object is undecodable from the
// start, becomes undecodable, or is repaired.
func TestUndecodable(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	ctx, routes := t.Context(), f.UntypedRoutes()
	for name, timeout := range map[string]string{"good": "5s", "bad": "1"} {
		_, err := routes.Create(ctx, untypedRoute(name, timeout), metav1.CreateOptions{})
		f.Must(err)
	}
	i, err := informer.New[*networking.ApplicationRoute](f.ControlPlane.Config(), applicationroute.Resource,
		informer.Options{Namespace: f.Namespace})
	f.Must(err)
	received := make(chan string, 100)
	handler := cache.TypedResourceEventHandlerDetailedFuncs[*networking.ApplicationRoute]{
		AddFunc:    func(o *networking.ApplicationRoute, _ bool) { received <- "added " + o.Name },
		UpdateFunc: func(_, o *networking.ApplicationRoute) { received <- "updated " + o.Name },
		DeleteFunc: func(o cache.DeletedObject[*networking.ApplicationRoute]) {
			received <- "deleted " + o.GetObjectName().Name
		},
	}
	_, err = cache.NewTypedSharedIndexInformer[*networking.ApplicationRoute](i).AddTypedEventHandler(handler)
	f.Must(err)
	f.RunInformer(i)
	expectEvent := func(want string) {
		t.Helper()
		poll.Eventually(t, "the handler to receive an event", func() error {
			if len(received) == 0 {
				return fmt.Errorf("got none, want %q", want)
			}
			return nil
		})
		f.Check("the next event", e2e.Equal(<-received, want))
	}
	expectGet := func(name, want string) {
		t.Helper()
		o, err := listers.NewApplicationRouteLister(i.GetIndexer()).ApplicationRoutes(f.Namespace).Get(name)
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
		patch := fmt.Appendf(nil, `{"spec":{"timeout":%q}}`, timeout)
		_, err := routes.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
		f.Must(err)
	}
	expectEvent("added good")
	expectGet("good", "5s")
	expectGet("bad", `/spec/timeout is "1": time: missing unit in duration "1"`)
	change("good", "7")
	expectEvent("updated good")
	expectGet("good", `/spec/timeout is "7": time: missing unit in duration "7"`)
	change("bad", "2s")
	expectEvent("added bad")
	expectGet("bad", "2s")
	change("good", "8s")
	expectEvent("updated good")
	expectGet("good", "8s")
	change("good", "9")
	expectEvent("updated good")
	f.Must(routes.Delete(ctx, "good", metav1.DeleteOptions{}))
	expectEvent("deleted good")
	expectGet("good", "not found")
}

// An undecodable object is removed from the cache when it stops matching the selector, and is added
// when it starts matching.
func TestSelector(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	routes := f.UntypedRoutes()
	patch := func(body string) {
		t.Helper()
		_, err := routes.Patch(t.Context(), "r", types.MergePatchType, []byte(body), metav1.PatchOptions{})
		f.Must(err)
	}
	r := untypedRoute("r", "5s")
	r.SetLabels(map[string]string{"in": "yes"})
	_, err := routes.Create(t.Context(), r, metav1.CreateOptions{})
	f.Must(err)
	options := informer.Options{Namespace: f.Namespace, LabelSelector: "in=yes"}
	i := e2e.SyncedInformer[*networking.ApplicationRoute](f, f.ControlPlane.Config(), applicationroute.Resource, options)
	waitFor := func(want string) {
		t.Helper()
		poll.Eventually(t, "the cached route", func() error {
			_, err := listers.NewApplicationRouteLister(i.GetIndexer()).ApplicationRoutes(f.Namespace).Get("r")
			_, cached, _ := i.GetStore().GetByKey(f.Namespace + "/r")
			switch {
			case err == nil && cached:
				return e2e.Equal("good", want)
			case apierrors.IsNotFound(err) && !cached:
				return e2e.Equal("gone", want)
			case informer.IsUndecodable(err):
				return e2e.Equal("bad", want)
			}
			return fmt.Errorf("got %s from the lister and found=%t from the store, want %q",
				fmt.Sprint(err), cached, want)
		})
	}
	waitFor("good")
	patch(`{"spec":{"timeout":"1"}}`)
	waitFor("bad")
	patch(`{"metadata":{"labels":{"in":"no"}}}`)
	waitFor("gone")
	patch(`{"metadata":{"labels":{"in":"yes"}}}`)
	waitFor("bad")
	patch(`{"metadata":{"labels":{"in":"no"}},"spec":{"timeout":"1s"}}`)
	waitFor("gone")
	patch(`{"metadata":{"labels":{"in":"yes"}}}`)
	waitFor("good")
}
