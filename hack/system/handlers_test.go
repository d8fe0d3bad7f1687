package system

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

func TestEditOfAConfigMapWithAGenerationIsEnqueued(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	before := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "web", Generation: 1}}
	before, err := f.configMaps().Create(t.Context(), before, metav1.CreateOptions{})
	f.must(err)
	after := before.DeepCopy()
	after.Data = map[string]string{"color": "blue"}
	after, err = f.configMaps().Update(t.Context(), after, metav1.UpdateOptions{})
	f.must(err)
	f.check("the generation after the edit", equal(after.Generation, 1))
	queue := controller.NewQueue(f.ns, controller.Options{})
	defer queue.ShutDown()

	queue.EnqueueSelf().OnUpdate(before, after)

	f.check("queued keys", equal(queue.Len(), 1))
}
