package webapp

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestWebAppWaitsForAChildThatIsBeingDeleted(t *testing.T) {
	t.Parallel()
	const hold, release = `{"metadata":{"finalizers":["example.com/hold"]}}`, `{"metadata":{"finalizers":null}}`
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	first := f.WaitForDeployment("one", e2e.Exists)
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")

	patchService(f, types.MergePatchType, hold)
	f.Must(f.Services().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False ChildTerminating"), `services "web"`, "example.com/hold"))
	patchService(f, types.MergePatchType, release)
	f.WaitForCondition("Ready", "True Available")

	f.PatchDeployment(types.MergePatchType, hold)
	f.Must(f.Deployments().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False ChildTerminating"), `deployments.apps "web"`))
	f.PatchDeployment(types.MergePatchType, release)
	f.WaitForDeployment("a new one", func(d *appsv1.Deployment) bool { return d.UID != first.UID })
}
