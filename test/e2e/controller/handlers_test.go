package controller

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestEditOfAConfigMapWithAGenerationIsEnqueued(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	before := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "web", Generation: 1}}
	before, err := f.ConfigMaps().Create(t.Context(), before, metav1.CreateOptions{})
	f.Must(err)
	after := before.DeepCopy()
	after.Data = map[string]string{"color": "blue"}
	after, err = f.ConfigMaps().Update(t.Context(), after, metav1.UpdateOptions{})
	f.Must(err)
	f.Check("the generation after the edit", e2e.Equal(after.Generation, 1))
	queue := controller.NewQueue(f.Namespace, controller.Options{})
	defer queue.ShutDown()

	queue.EnqueueSelf().IgnoreStatusUpdates().OnUpdate(before, after)

	f.Check("queued keys", e2e.Equal(queue.Len(), 1))
}

// docs/reference/controller.md quotes the handler.
func TestMappingEnqueuesTheHealthyObjectsBesideAnUndecodableOne(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateApp()
	f.CorruptApp("1")
	f.ApplyWebApp("first", "", "")
	f.ApplyWebApp("second", "", "")
	queue := controller.NewQueue(f.Namespace, controller.Options{})
	defer queue.ShutDown()
	factory := shared.NewFactory(f.ControlPlane.Config(), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
	scope := factory.NewScope(t.Context())
	webApps := shared.Namespaced[*v1alpha1.WebApp](scope, webapp.Resource, shared.Options{})
	configMaps := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
	configMaps.AddEventHandler(queue.EnqueueMapped(func(changed metav1.Object) (keys []cache.ObjectName) {
		apps, _ := webApps.List(changed.GetNamespace(), labels.Everything())
		for _, app := range apps {
			keys = append(keys, cache.MetaObjectToName(app))
		}
		return keys
	}))
	factory.Start(t.Context())
	f.Must(scope.WaitForCacheSync(t.Context()))

	f.CreateConfigMaps(1, "changed")

	poll.Eventually(t, "both healthy WebApps to be enqueued", func() error { return e2e.Equal(queue.Len(), 2) })
	if _, err := webApps.List(f.Namespace, nil); !informer.IsUndecodable(err) {
		t.Errorf("List: got the error %v, want an UndecodableError", err)
	}
}

// The controller reacts to a failed Pod by writing a timestamp into its status, and has forgotten IgnoreStatusUpdates.
func TestStatusUpdatesAreReconciledAndTheirLoopIsNamed(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.Must(f.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, `
apiVersion: v1
kind: ServiceAccount
metadata: {name: job, namespace: %[1]s}
---
apiVersion: v1
kind: Pod
metadata: {name: job, namespace: %[1]s}
spec: {serviceAccountName: job, schedulerName: none, containers: [{name: job, image: job}]}`, f.Namespace)))
	config := f.ControlPlane.Config()
	config.Wrap(controller.RecordWrites)
	client := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(f.Namespace)
	fail := func(ctx context.Context) error {
		patch := fmt.Appendf(nil, `{"status": {"phase": "Failed", "message": %q}}`, timestamp())
		_, err := client.Patch(ctx, "job", types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		return err
	}
	resource := corev1.SchemeGroupVersion.WithResource("pods")
	pods := e2e.SyncedInformer[*corev1.Pod](f, config, resource, informer.Options{Namespace: f.Namespace})
	queue, result := controller.NewQueue(f.Namespace, controller.Options{}), make(chan error)
	_, err := pods.AddEventHandler(queue.EnqueueSelf())
	f.Must(err)
	go func() {
		result <- queue.Run(t.Context(), func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			if pods.Item(key).(*corev1.Pod).Status.Phase != corev1.PodFailed {
				return controller.Result{}, nil
			}
			return controller.Result{}, fail(ctx)
		})
	}()
	t.Cleanup(func() { f.Check("the result of Run", <-result) })
	poll.Eventually(t, "the first reconcile", func() error { return e2e.Equal(len(queue.Recent()), 1) })

	f.Must(fail(t.Context()))

	poll.Eventually(t, "the loop to be named", func() error {
		return e2e.Contains(failure(queue).Reason, "each reconcile changes .status.message")
	})
}
