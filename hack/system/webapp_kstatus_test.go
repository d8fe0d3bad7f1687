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
	w := newWorld(t)
	apps := dynamic.NewForConfigOrDie(w.control.Config()).Resource(v1alpha1.SchemeGroupVersion.WithResource("webapps"))
	expect := func(want kstatus.Status) {
		t.Helper()
		app, err := apps.Namespace(w.ns).Get(t.Context(), "web", metav1.GetOptions{})
		w.must(err)
		if got, err := kstatus.Compute(app); err != nil || got.Status != want {
			t.Errorf("got %+v, %v, want %s", got, err, want)
		}
	}
	setDeploymentStatus := func(status string) {
		_, err := w.kube.AppsV1().Deployments(w.ns).Patch(t.Context(), "web", types.MergePatchType,
			[]byte(`{"status": `+status+`}`), metav1.PatchOptions{}, "status")
		w.must(err)
	}
	w.stop()
	w.create()
	expect(kstatus.InProgressStatus)

	w.start()
	w.condition("Ready", "False RollingOut")
	expect(kstatus.InProgressStatus)

	setDeploymentStatus(`{"observedGeneration": 1,
		"conditions": [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]}`)
	w.condition("Ready", "False ProgressDeadlineExceeded")
	expect(kstatus.FailedStatus)

	w.rollOut()
	w.condition("Ready", "True Available")
	expect(kstatus.CurrentStatus)

	setDeploymentStatus(`{"availableReplicas": 0,
		"conditions": [{"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}]}`)
	w.condition("Ready", "False PodsUnavailable")
	expect(kstatus.InProgressStatus)
}
