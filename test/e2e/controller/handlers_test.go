package controller

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller"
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

	queue.EnqueueSelf().OnUpdate(before, after)

	f.Check("queued keys", e2e.Equal(queue.Len(), 1))
}
