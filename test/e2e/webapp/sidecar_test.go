package webapp

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestInjectedSidecarSurvivesASwitchToRecreateAndBack(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
	f.PatchDeployment(types.JSONPatchType,
		`[{"op": "add", "path": "/spec/template/spec/containers/-", "value": {"name": "sidecar", "image": "sidecar"}}]`)

	for _, strategy := range []appsv1.DeploymentStrategyType{"Recreate", "RollingUpdate"} {
		// The API server rejects Recreate together with the default rollingUpdate. The nodeSelector
		// is an unrelated change that must be applied as well.
		f.PatchApp(`{"strategy": {"type": "` + string(strategy) + `"},
			"template": {"spec": {"nodeSelector": {"pool": "a"}, "containers": [{"name": "app"}]}}}`)
		d := f.WaitForDeployment("the new strategy", func(d *appsv1.Deployment) bool { return d.Spec.Strategy.Type == strategy })
		f.Check("the nodeSelector", e2e.Equal(d.Spec.Template.Spec.NodeSelector["pool"], "a"))
		f.Check("the number of containers", e2e.Equal(len(d.Spec.Template.Spec.Containers), 2))
	}
}
