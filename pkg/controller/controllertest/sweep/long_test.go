//go:build long

package sweep_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep"
)

// One pair at a time, because each plays many runs at once.
func TestAllBugsAndTwins(t *testing.T) {
	for name, b := range bugs {
		if name != "generate-name" { // TestBugAndTwin has it
			t.Run(name, func(t *testing.T) { testPair(t, b) })
		}
	}
}

// A controller that is down rightly skips a version. Then it has fewer revisions, and others.
func TestSkippedStepIsNoHarm(t *testing.T) {
	keepsRevisions := newToy(func(c *toy) reconcileFunc {
		return func(spec *corev1.ConfigMap) error {
			version := spec.Data["v"]
			if spec.Annotations["current"] == version {
				return nil
			}
			if err := c.ensureSecret(named("version-" + version)); err != nil {
				return err
			}
			spec.Labels = map[string]string{"previous": spec.Annotations["current"]}
			return c.annotate(spec, "current", version)
		}
	})
	var steps []sweep.Step
	for version := range 4 {
		steps = append(steps, sweep.Step{Apply: spec(fmt.Sprintf("v: '%d'", version))})
	}
	sweep.Test(t, sweep.Scenario{ControlPlane: plane.ForTest(t), Controller: keepsRevisions, Steps: steps})
}
