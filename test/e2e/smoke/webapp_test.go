package smoke

import (
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestConvergesAndThenWritesNothing(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	f.ExpectWrites("PATCH deployments/web 201", "PATCH services/web 201", "PUT webapps/web/status 200")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.WaitForCondition("Progressing", "False Available")
	f.WaitForCondition("Degraded", "False AsExpected")
	f.WaitForCondition("DependenciesReady", "True DependenciesFound")
	f.ExpectWrites("PUT webapps/web/status 200")
	before := f.GetApp()
	f.Check("status.replicas", e2e.Equal(before.Status.Replicas, 2))
	f.Check("status.selector", e2e.Equal(before.Status.Selector, "platform.tejo.dev/webapp=web"))

	f.ExpectWrites() // which reconciles the WebApp again
	f.RestartControllers()
	f.ExpectWrites()
	f.Check("the resourceVersion after a restart", e2e.Equal(f.GetApp().ResourceVersion, before.ResourceVersion))
	f.Check("reads after a restart", e2e.Equal(f.Requests.TakeReads(), 0))
	f.CreateService("db", 80) // belongs to no WebApp
	f.ExpectWrites()
	for _, o := range f.Controllers.Apps.Queue.Recent() {
		f.Check("the reconciled name", e2e.Equal(o.Key.Name, "web"))
	}
}
