//go:build long

package upgrade

import (
	"os"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestReleasedExamplesPassTheirTests(t *testing.T) {
	controlplane.Binary(t, "kube-controller-manager")
	dir := releasedExamples(t)
	addProxyToken(t, dir+"/multicluster/harness_test.go")
	output := run(t, dir, "go test -count=1 -vet=off -v -timeout 30m -p 2 -parallel 8 ./...")
	expectPassed(t, output, "TestClusterScopedOwner")
}

// addProxyToken follows the upgrade step in CHANGELOG.md for a test that builds its own kubeconfig
// for the fault proxy.
func addProxyToken(t *testing.T, path string) {
	t.Helper()
	source := strings.NewReplacer(
		"Contexts: ", "AuthInfos: map[string]*clientcmdapi.AuthInfo{name: {Token: config.BearerToken}},\nContexts: ",
		"{Cluster: name, ", "{Cluster: name, AuthInfo: name, ",
	).Replace(e2e.ReadFile(t, path))
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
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
