package system

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestInjectedSidecarSurvivesASwitchToRecreateAndBack(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForDeployment("created", hasImage("web:1"))
	f.patchDeployment(types.JSONPatchType,
		`[{"op": "add", "path": "/spec/template/spec/containers/-", "value": {"name": "sidecar", "image": "sidecar"}}]`)

	for _, strategy := range []appsv1.DeploymentStrategyType{"Recreate", "RollingUpdate"} {
		// The API server rejects Recreate beside the default rollingUpdate. The nodeSelector has nothing to do with that.
		f.patchApp(`{"strategy": {"type": "` + string(strategy) + `"},
			"template": {"spec": {"nodeSelector": {"pool": "a"}, "containers": [{"name": "app"}]}}}`)
		d := f.waitForDeployment("the new strategy", func(d *appsv1.Deployment) bool { return d.Spec.Strategy.Type == strategy })
		f.check("the nodeSelector", equal(d.Spec.Template.Spec.NodeSelector["pool"], "a"))
		f.check("the number of containers", equal(len(d.Spec.Template.Spec.Containers), 2))
	}
}
