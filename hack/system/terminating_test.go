package system

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestWebAppWaitsForAChildThatIsBeingDeleted(t *testing.T) {
	t.Parallel()
	const hold, release = `{"metadata":{"finalizers":["example.com/hold"]}}`, `{"metadata":{"finalizers":null}}`
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	first := f.waitForDeployment("one", exists)
	f.rollOut()
	f.waitForCondition("Ready", "True Available")

	f.patchService(types.MergePatchType, hold)
	f.must(f.services().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.check("the message", contains(f.waitForCondition("Ready", "False ChildTerminating"), `services "web"`, "example.com/hold"))
	f.patchService(types.MergePatchType, release)
	f.waitForCondition("Ready", "True Available")

	f.patchDeployment(types.MergePatchType, hold)
	f.must(f.deployments().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.check("the message", contains(f.waitForCondition("Ready", "False ChildTerminating"), `deployments.apps "web"`))
	f.patchDeployment(types.MergePatchType, release)
	f.waitForDeployment("a new one", func(d *appsv1.Deployment) bool { return d.UID != first.UID })
}
