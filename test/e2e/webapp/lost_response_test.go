package webapp

import (
	"fmt"
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// The child's watch is silent. After the second edit, the cached child matches the spec, but the
// child on the API server does not.
func TestLostResponseCausesNoFalseReady(t *testing.T) {
	t.Parallel()
	for _, listsFail := range []bool{false, true} {
		t.Run(fmt.Sprint("lists fail: ", listsFail), func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			shard := f.StartLaggingShard("")
			f.CreateApp()
			f.RollOut()
			f.WaitForCondition("Ready", "True Available")
			shard.Silence("deployments")
			shard.Update(func() { shard.LoseWrite, shard.ListsFail = "deployments/web", listsFail })

			f.PatchApp(`{"image": "web:2"}`)
			f.WaitForDeployment("the image web:2", e2e.HasImage("web:2"))
			f.PatchApp(`{"image": "web:1"}`)

			if listsFail {
				f.WaitForCondition("Ready", "False ReconcileError")
				f.Check("status.readyReplicas while the Deployment is unknown", e2e.Equal(f.GetApp().Status.ReadyReplicas, 2))
				shard.Update(func() { shard.ListsFail = false })
			}
			f.WaitForCondition("Ready", "False RollingOut")
			f.WaitForDeployment("the image web:1", e2e.HasImage("web:1"))
		})
	}
}
