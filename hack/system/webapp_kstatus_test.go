package system

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Helm 4 and Flux decide with kstatus whether a release has succeeded.
func TestWebAppKstatus(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	expect := func(want kstatus.Status) {
		t.Helper()
		app, err := f.untypedApps().Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		got, err := kstatus.Compute(app)
		f.must(err)
		if got.Status != want {
			t.Errorf("kstatus says %s (%s), want %s", got.Status, got.Message, want)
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
