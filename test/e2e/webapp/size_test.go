package webapp

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// templateOfSize returns a pod template that has the given size as compact JSON.
func templateOfSize(size int) string {
	const template = `{"metadata":{},"spec":{"containers":[{"name":"app","args":["#"],"resources":{}}]}}`
	return strings.Replace(template, "#", strings.Repeat("<", size-len(template)+1), 1)
}

func TestTooLargeWebAppKeepsItsPodsAndCanBeCorrectedAndDeleted(t *testing.T) {
	t.Parallel()
	const limit = 64 << 10
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.ApplyWebApp("web", "team: a", "replicas: 2, drainTimeout: 1h")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")

	f.PatchApp(`{"image": "web:2", "template": ` + templateOfSize(limit+1) + `}`)
	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False TooLarge"),
		"spec.template has 65537 bytes, and the limit is 65536"))
	f.DiscardWrites()
	f.RestartControllers()
	f.ExpectWrites()
	app := f.GetApp()
	f.Check("the Deployment's generation", e2e.Equal(f.WaitForDeployment("any", e2e.Exists[*appsv1.Deployment]).Generation, 1))
	f.Check("status.readyReplicas", e2e.Equal(app.Status.ReadyReplicas, 2))
	f.Check("the managed fields", e2e.Contains(e2e.ToJSON(app.ManagedFields), `"f:team"`, `"f:args"`))

	f.PatchApp(`{"template": ` + templateOfSize(limit) + `}`)
	f.WaitForDeployment("the new image", e2e.HasImage("web:2"))

	f.PatchApp(`{"service": {"annotations": {"a": "` + strings.Repeat("x", 3*limit) + `"}}}`)
	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False TooLarge"), "metadata and spec have", "the limit is 262144"))
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForDeployment("a drain", e2e.HasReplicas(0))
	f.RollOut()
	f.WaitUntilAppIsGone()
}
