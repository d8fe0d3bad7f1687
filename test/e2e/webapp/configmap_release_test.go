package webapp

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// startWithSettings starts the controllers, and waits until a WebApp with the ConfigMap "settings" is Ready.
func startWithSettings(t *testing.T) *e2e.Fixture {
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	createSettings(f)
	f.StartControllers()
	f.ApplyWebApp("web", "", "configRef: settings, replicas: 1")
	f.WaitForCondition("Ready", "False RollingOut")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	return f
}

func updateSettings(f *e2e.Fixture, value string) {
	f.Helper()
	_, err := f.ConfigMaps().Patch(f.Context(), "settings", types.MergePatchType, []byte(`{"data": {"a": "`+value+`"}}`),
		metav1.PatchOptions{})
	f.Must(err)
}

func configHashOf(d *appsv1.Deployment) string {
	return d.Spec.Template.Annotations["platform.tejo.dev/config-hash"]
}

func TestUpdateOfAConfigMapAndAnEditGiveOneRollout(t *testing.T) {
	t.Parallel()
	f := startWithSettings(t)
	isBatched := func(e controller.Entry) bool { return e.Batched }

	// The promise holds for 5 seconds, so the test repeats a release that takes longer on a busy machine.
	for release := 2; ; release++ {
		f.Settle()
		f.RestartControllers() // so that no late event ends the wait
		f.WaitUntilIdle()
		before, start := f.WaitForDeployment("there", e2e.Exists), time.Now()

		updateSettings(f, fmt.Sprint(release))
		poll.Eventually(t, "the controller to notice the update", func() error {
			hasRolledOut := f.WaitForDeployment("there", e2e.Exists).Generation > before.Generation
			if !hasRolledOut && !slices.ContainsFunc(f.Controllers.Apps.Queue.Entries(), isBatched) {
				return errors.New("got neither a waiting key nor a rollout")
			}
			return nil
		})
		image := fmt.Sprint("web:", release)
		f.PatchApp(`{"image": "` + image + `"}`)
		after := f.WaitForDeployment("the new image", e2e.HasImage(image))

		if time.Since(start) < 5*time.Second {
			f.Check("the number of rollouts", e2e.Equal(after.Generation-before.Generation, 1))
			f.Check("whether the pods have the new settings", e2e.Equal(configHashOf(after) != configHashOf(before), true))
			return
		}
	}
}

func TestDocumentedCommandsWaitForTheRolloutOfAConfigMap(t *testing.T) {
	t.Parallel()
	f := startWithSettings(t)
	before := f.WaitForDeployment("there", e2e.Exists)
	block := strings.NewReplacer("NAME", "web -n "+f.Namespace, "--timeout=10m", "--timeout=0").
		Replace(e2e.CodeBlock(t, "docs/reference/webapp.md", "ConfigMaps and Secrets", "sh"))
	_, wait, _ := strings.Cut(block, "&&\n")
	updateSettings(f, "new")
	f.WaitUntilIdle()

	output, _ := f.AsAdmin("sh", "-c", block).CombinedOutput()

	f.Check("the output before the pods are replaced", e2e.Contains(string(output), "patched", "condition not met"))
	f.WaitForCondition("Ready", "False RollingOut")
	after := f.WaitForDeployment("there", e2e.Exists)
	f.Check("whether the pods get the new settings", e2e.Equal(configHashOf(after) != configHashOf(before), true))
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	e2e.Output(t, f.AsAdmin("sh", "-c", wait))
}
