package webapp

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// expectKstatus checks what Helm 4 and Flux would make of the WebApp's status.
func expectKstatus(f *e2e.Fixture, want kstatus.Status) {
	f.Helper()
	app, err := f.UntypedApps().Get(f.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	got, err := kstatus.Compute(app)
	f.Must(err)
	if got.Status != want {
		f.Errorf("kstatus says %s (%s), want %s", got.Status, got.Message, want)
	}
}

func TestWebAppKstatus(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	setDeploymentStatus := func(status string) {
		t.Helper()
		f.PatchDeployment(types.MergePatchType, `{"status": `+status+`}`, "status")
	}
	f.CreateApp()
	expectKstatus(f, kstatus.InProgressStatus)

	f.StartControllers()
	f.WaitForCondition("Ready", "False RollingOut")
	expectKstatus(f, kstatus.InProgressStatus)

	setDeploymentStatus(`{"observedGeneration": 1,
		"conditions": [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]}`)
	f.WaitForCondition("Ready", "False ProgressDeadlineExceeded")
	expectKstatus(f, kstatus.FailedStatus)

	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	expectKstatus(f, kstatus.CurrentStatus)

	setDeploymentStatus(`{"availableReplicas": 0,
		"conditions": [{"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}]}`)
	f.WaitForCondition("Ready", "False PodsUnavailable")
	expectKstatus(f, kstatus.InProgressStatus)
}
