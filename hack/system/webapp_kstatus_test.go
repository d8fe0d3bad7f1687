package system

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// Helm 4 and Flux decide with kstatus whether a release has succeeded.
func TestWebAppKstatus(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	apps := dynamic.NewForConfigOrDie(f.control.Config()).Resource(v1alpha1.SchemeGroupVersion.WithResource("webapps"))
	expect := func(want kstatus.Status) {
		t.Helper()
		app, err := apps.Namespace(f.ns).Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		if got, err := kstatus.Compute(app); err != nil || got.Status != want {
			t.Errorf("kstatus computes %+v, %v, want %s", got, err, want)
		}
	}
	setDeploymentStatus := func(status string) {
		t.Helper()
		f.patchDeployment(types.MergePatchType, `{"status": `+status+`}`, "status")
	}
	f.createApp()
	expect(kstatus.InProgressStatus)

	f.startControllers()
	f.waitForCondition("Ready", "False RollingOut")
	expect(kstatus.InProgressStatus)

	setDeploymentStatus(`{"observedGeneration": 1,
		"conditions": [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]}`)
	f.waitForCondition("Ready", "False ProgressDeadlineExceeded")
	expect(kstatus.FailedStatus)

	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	expect(kstatus.CurrentStatus)

	setDeploymentStatus(`{"availableReplicas": 0,
		"conditions": [{"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}]}`)
	f.waitForCondition("Ready", "False PodsUnavailable")
	expect(kstatus.InProgressStatus)
}
