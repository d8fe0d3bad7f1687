package webapp

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestStatusWithoutAConditionIsNotCurrent(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	update := func(change func(*v1alpha1.WebApp)) {
		f.Must(status.Update(f.Context(), f.WebApps, &record.FakeRecorder{}, f.GetApp(), change))
	}
	recordImage := func(app *v1alpha1.WebApp) { app.Status.Image = app.Spec.Image }
	f.CreateApp()

	update(recordImage)
	expectKstatus(f, kstatus.InProgressStatus)

	update(func(app *v1alpha1.WebApp) {
		status.Set(&app.Status.Conditions, app.Generation, status.Ready("Available", ""))
	})
	expectKstatus(f, kstatus.CurrentStatus)

	f.PatchApp(`{"image": "web:2"}`)
	update(recordImage)
	expectKstatus(f, kstatus.InProgressStatus)
}
