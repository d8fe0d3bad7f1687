//go:build long

package webapp

import (
	"fmt"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// Once 500 WebApps have converged, nothing is written any more: not when all are reconciled again, nor after a restart.
func TestSteadyState(t *testing.T) {
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	if err := control.ApplyFile(t.Context(), "../../../manifests/crd"); err != nil {
		t.Fatal(err)
	}
	f := e2e.NewFixture(t, control)
	f.StartControllers()
	const count = 500
	var creating sync.WaitGroup
	for n := range count {
		creating.Go(func() {
			app := &v1alpha1.WebApp{
				ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("web-", n)},
				Spec:       v1alpha1.WebAppSpec{Image: "web:1", Replicas: new(int32(0))},
			}
			_, err := f.WebApps.Create(t.Context(), app, metav1.CreateOptions{})
			f.Check("create "+app.Name, err)
		})
	}
	creating.Wait()
	poll.Eventually(t, "all WebApps to be Ready", func() error {
		apps, err := f.WebApps.List(t.Context(), metav1.ListOptions{})
		f.Must(err)
		ready := 0
		for _, app := range apps.Items {
			if meta.IsStatusConditionTrue(app.Status.Conditions, "Ready") {
				ready++
			}
		}
		return e2e.Equal(ready, count)
	})
	f.DiscardWrites()
	f.ExpectWrites() // which reconciles all of them again
	f.RestartControllers()
	f.ExpectWrites()
}
