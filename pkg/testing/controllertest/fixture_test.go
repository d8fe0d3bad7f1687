package controllertest

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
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
