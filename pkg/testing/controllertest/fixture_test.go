package controllertest

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/writefailure"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

func TestFixtureSkipsAPausedObjectOnlyIfTheControllerIsPausable(t *testing.T) {
	resource := corev1.SchemeGroupVersion.WithResource("nodes")
	paused := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a", Annotations: map[string]string{apis.PausedAnnotation: "repair"}}}
	for pausable, want := range map[bool]string{true: "paused", false: "reconciled"} {
		f := NewFixture(t, func(scope *shared.Scope, _ *controller.Queue) (manager.Controller, error) {
			return manager.Controller{
				Primary:  shared.ClusterWide[*corev1.Node](scope, resource, shared.Options{}),
				Pausable: pausable,
				Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
					return controller.Result{Reason: "reconciled"}, nil
				},
			}, nil
		})
		f.AddToCache(resource, paused)

		if got, err := f.Reconcile(t.Context(), cache.ObjectName{Name: "a"}); got.Reason != want || err != nil {
			t.Errorf("with Pausable=%t: got %q and the error %v, want %q", pausable, got.Reason, err, want)
		}
	}
}

func TestAddToCacheAppliesFieldsAndTransforms(t *testing.T) {
	resource := corev1.SchemeGroupVersion.WithResource("pods")
	var whole, partial, transformed *shared.Informer[*corev1.Pod]
	var metadata *shared.Informer[*metav1.PartialObjectMetadata]
	f := NewFixture(t, func(scope *shared.Scope, _ *controller.Queue) (manager.Controller, error) {
		whole = shared.Namespaced[*corev1.Pod](scope, resource, shared.Options{})
		partial = shared.Namespaced[*corev1.Pod](scope, resource, shared.Options{Fields: []string{"spec.schedulerName"}})
		transformed = shared.Namespaced[*corev1.Pod](scope, resource,
			shared.Options{Transform: func(o informer.Object) { o.(*corev1.Pod).Spec.HostNetwork = false }})
		metadata = shared.Namespaced[*metav1.PartialObjectMetadata](scope, resource, shared.Options{})
		return manager.Controller{Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, nil
		}}, nil
	})
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "a"},
		Spec:       corev1.PodSpec{HostNetwork: true, SchedulerName: "ours"},
	}

	f.AddToCache(resource, pod)

	for name, pods := range map[string]*shared.Informer[*corev1.Pod]{"whole": whole, "partial": partial, "transformed": transformed} {
		got, err := pods.Get(cache.MetaObjectToName(pod))
		if want := pods == whole; err != nil || got.Spec.HostNetwork != want || got.Spec.SchedulerName != "ours" {
			t.Errorf("%s: got %v and the error %v, want the scheduler, and hostNetwork=%t", name, got, err, want)
		}
	}
	if _, err := metadata.Get(cache.MetaObjectToName(pod)); err != nil {
		t.Errorf("the metadata informer: got the error %v, want the Pod's metadata", err)
	}
	if !pod.Spec.HostNetwork {
		t.Error("AddToCache has modified its argument")
	}
}

func TestEachReconcileOfTheFixtureKnowsOnlyItsOwnFailedWrites(t *testing.T) {
	f := NewFixture(t, func(*shared.Scope, *controller.Queue) (manager.Controller, error) {
		return manager.Controller{Reconcile: func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
			before := writefailure.HasOccurred(ctx)
			writefailure.Record(ctx)
			return controller.Result{Reason: fmt.Sprint(before, writefailure.HasOccurred(ctx))}, nil
		}}, nil
	})
	for range 2 {
		if got, _ := f.Reconcile(t.Context(), cache.ObjectName{}); got.Reason != "false true" {
			t.Errorf("got a failure before and after the write: %s, want false true", got.Reason)
		}
	}
}

var nodeResource = corev1.SchemeGroupVersion.WithResource("nodes")

func newNode(uid types.UID, version string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a", UID: uid, ResourceVersion: version}}
}

// newRefreshingFixture returns a Fixture whose reconciles report the versions that Get, Refresh and a second Get return.
func newRefreshingFixture(t *testing.T) *Fixture {
	f := NewFixture(t, func(scope *shared.Scope, _ *controller.Queue) (manager.Controller, error) {
		nodes := shared.ClusterWide[*corev1.Node](scope, nodeResource, shared.Options{})
		return manager.Controller{Reconcile: func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			before, _ := nodes.Get(key)
			live, err := nodes.Refresh(ctx, before)
			if err != nil {
				return controller.Result{}, err
			}
			after, err := nodes.Get(key)
			return controller.Result{Reason: before.ResourceVersion + live.ResourceVersion + after.ResourceVersion}, err
		}}, nil
	})
	f.AddToCache(nodeResource, newNode("u", "1"))
	return f
}

func wantVersions(t *testing.T, f *Fixture, want string) {
	t.Helper()
	if got, err := f.Reconcile(t.Context(), cache.ObjectName{Name: "a"}); got.Reason != want || err != nil {
		t.Errorf("got the versions %q and the error %v, want %q", got.Reason, err, want)
	}
}

func TestRefreshReturnsTheCachedObject(t *testing.T) {
	wantVersions(t, newRefreshingFixture(t), "111")
}

func TestRefreshFindsTheLiveObject(t *testing.T) {
	f := newRefreshingFixture(t)
	f.SetLive(nodeResource, newNode("u", "2"))
	wantVersions(t, f, "122")

	f.AddToCache(nodeResource, newNode("u", "3"))
	wantVersions(t, f, "333")

	f.SetLive(nodeResource, newNode("recreated", "4"))
	if _, err := f.Reconcile(t.Context(), cache.ObjectName{Name: "a"}); !apierrors.IsNotFound(err) {
		t.Errorf("got the error %v, want NotFound", err)
	}
}

func TestCachesCanStayEmpty(t *testing.T) {
	remote := shared.NewFactory(&rest.Config{Host: "https://cluster.invalid"}, shared.FactoryOptions{})
	NewFixture(t, func(scope *shared.Scope, _ *controller.Queue) (manager.Controller, error) {
		for name, scope := range map[string]*shared.Scope{
			"the controller's scope": scope,
			"a temporary scope":      scope.Factory().NewScope(t.Context()),
			"another cluster":        scope.In(remote),
		} {
			_, err := shared.ClusterWide[*corev1.Node](scope, nodeResource, shared.Options{}).Get(cache.ObjectName{Name: "a"})
			if !apierrors.IsNotFound(err) {
				t.Errorf("%s: got the error %v, want NotFound", name, err)
			}
		}
		return manager.Controller{Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, nil
		}}, nil
	})
}
