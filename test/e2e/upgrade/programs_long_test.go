//go:build long

package upgrade

import (
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestReleasedExamplesPassTheirTests(t *testing.T) {
	controlplane.Binary(t, "kube-controller-manager")
	output := run(t, releasedExamples(t), "go test -count=1 -vet=off -v -timeout 30m -p 2 -parallel 8 ./...")
	expectPassed(t, output, "TestClusterScopedOwner")
}

func TestReleasedProjectPassesItsTests(t *testing.T) {
	controlplane.Binary(t, "kube-controller-manager")
	expectPassed(t, run(t, releasedProject(t), `make test ARGS="-count=1 -vet=off -v"`), "TestWebsiteSampleBecomesReady")
}

// expectPassed checks that a test which needs a control plane has run, and logs the results of all tests.
func expectPassed(t *testing.T, output, test string) {
	t.Helper()
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "--- ") {
			t.Log(strings.TrimSpace(line))
		}
	}
	if !strings.Contains(output, "--- PASS: "+test+" ") {
		t.Errorf("got no pass of %s, want one:\n%s", test, output)
	}
}
