package webapp

import (
	"fmt"
	goruntime "runtime"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
)

// A tenant can forge the managedFields of a Deployment.
func TestCheckOfTheTemplateIsLinearInTheEntriesOfManagedFields(t *testing.T) {
	const entries, maxBytesPerEntry = 4000, 16 << 10
	app := newApp(`{image: web}`)
	live := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: app.Namespace, Name: app.Name}}
	live.Spec.Template.Labels = selector(app.Name)
	for n := range entries {
		live.ManagedFields = append(live.ManagedFields, metav1.ManagedFieldsEntry{
			Manager: fmt.Sprint("m", n), Operation: metav1.ManagedFieldsOperationApply,
			FieldsV1: metav1.NewFieldsV1(fmt.Sprintf(`{"f:metadata":{"f:labels":{"f:l%d":{}}}}`, n)),
		})
	}
	kube := kubefake.NewClientset()
	kube.PrependReactor("patch", "deployments", func(clienttesting.Action) (bool, runtime.Object, error) { return true, live, nil })
	c := newController(t, kube, fake.NewSimpleClientset())

	var before, after goruntime.MemStats
	goruntime.ReadMemStats(&before)
	hasTemplate, err := c.hasTemplate(t.Context(), app, live, dependencies{})
	goruntime.ReadMemStats(&after)

	if !hasTemplate || err != nil {
		t.Errorf("got %t and the error %v, want true", hasTemplate, err)
	}
	allocated := after.TotalAlloc - before.TotalAlloc
	t.Logf("allocated %d MiB", allocated>>20)
	if allocated > entries*maxBytesPerEntry {
		t.Errorf("got %d bytes for each entry, want at most %d", allocated/entries, maxBytesPerEntry)
	}
}
