//go:build long

package upgrade

import (
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestReleasedExamplesPassTheirTests(t *testing.T) {
	controlplane.Binary(t, "kube-controller-manager")
	dir := releasedExamples(t)
	// The changelog lists both changes: Combine keeps an object Ready, and the command that repairs an object names its version.
	run(t, dir, `perl -pi -e 's/status[.]FromError[(]err[)]/status.Combine(state, err)/' tenant.go
		perl -pi -e 's/kubectl patch tenants[.]/$&v1./' scenario_test.go`)
	output := run(t, dir, "go test -count=1 -vet=off -v -timeout 30m -p 2 -parallel 8 ./...")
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
