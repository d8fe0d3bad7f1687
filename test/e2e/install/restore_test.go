package install

import (
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The pods are simulated, so this test covers only the commands. test/e2e/faults restores etcd under a running controller.
func TestCommandsOfTheRecipeForARestore(t *testing.T) {
	t.Parallel()
	const guide = "docs/guides/restore-etcd.md"
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.Install("manifests", "")
	runScript(f, "kubectl -n steadwatch-system rollout status deployment")

	runScript(f, e2e.CodeBlock(t, guide, "1. Stop the controller", "sh"))
	poll.Eventually(t, "all pods to be gone", func() error {
		return e2e.Equal(runScript(f, "kubectl -n steadwatch-system get pods -o name"), "")
	})

	runScript(f, e2e.CodeBlock(t, guide, "3. Start new pods", "sh"))
	ready := runScript(f, "kubectl -n steadwatch-system get deployments -o jsonpath={..readyReplicas}")
	f.Check("the ready replicas", e2e.Equal(ready, "2"))
}
