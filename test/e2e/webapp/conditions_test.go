package webapp

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The other writer replaces all conditions as soon as it sees Ready. A merge patch replaces a list.
func TestReadyReturnsAndAFightOverTheConditionsIsPaced(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.Settle()
	changes, err := f.WebApps.Watch(t.Context(), metav1.ListOptions{TimeoutSeconds: new(int64(120))})
	f.Must(err)
	defer changes.Stop()
	replace := []byte(`{"status": {"conditions": ` + e2e.ToJSON(e2e.ParseConditions(1, "Scanned=True")) + `}}`)

	const rounds = 5
	start := time.Now()
	for round := 0; round < rounds; {
		app, ok := (<-changes.ResultChan()).Object.(*v1alpha1.WebApp)
		if !ok {
			t.Fatalf("got Ready back %d times, want %d", round, rounds)
		}
		if meta.IsStatusConditionTrue(app.Status.Conditions, "Ready") {
			_, err := f.WebApps.Patch(t.Context(), "web", types.MergePatchType, replace, metav1.PatchOptions{}, "status")
			f.Must(err)
			round++
		}
	}
	f.WaitForCondition("Ready", "True Available")

	if took := time.Since(start); took < rounds*time.Second {
		t.Errorf("%d rounds took %s, want at least a second for each", rounds, took)
	}
	f.WaitForCondition("Scanned", "True Scanned")
}
