package system

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// expectKstatus checks what Helm 4 and Flux would make of the WebApp's status.
func (f *fixture) expectKstatus(want kstatus.Status) {
	f.Helper()
	app, err := f.untypedApps().Get(f.Context(), "web", metav1.GetOptions{})
	f.must(err)
	got, err := kstatus.Compute(app)
	f.must(err)
	if got.Status != want {
		f.Errorf("kstatus says %s (%s), want %s", got.Status, got.Message, want)
	}
}

func TestWebAppKstatus(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	setDeploymentStatus := func(status string) {
		t.Helper()
		f.patchDeployment(types.MergePatchType, `{"status": `+status+`}`, "status")
	}
	f.createApp()
	f.expectKstatus(kstatus.InProgressStatus)

	f.startControllers()
	f.waitForCondition("Ready", "False RollingOut")
	f.expectKstatus(kstatus.InProgressStatus)

	setDeploymentStatus(`{"observedGeneration": 1,
		"conditions": [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]}`)
	f.waitForCondition("Ready", "False ProgressDeadlineExceeded")
	f.expectKstatus(kstatus.FailedStatus)

	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	f.expectKstatus(kstatus.CurrentStatus)

	setDeploymentStatus(`{"availableReplicas": 0,
		"conditions": [{"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}]}`)
	f.waitForCondition("Ready", "False PodsUnavailable")
	f.expectKstatus(kstatus.InProgressStatus)
}
