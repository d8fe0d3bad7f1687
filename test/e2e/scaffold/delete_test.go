package scaffold

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestKubectlDeleteKeepsTheObjectsOfUsers(t *testing.T) {
	t.Parallel()
	dir, control := e2e.NewProject(t), controlplane.ForTest(t, controlplane.Config{})
	asAdmin := fmt.Sprintf("export KUBECONFIG=%q PATH=%q:$PATH\n",
		control.KubeconfigFile(), filepath.Dir(controlplane.Binary(t, "kubectl")))
	run := func(script string) string { return string(e2e.Output(t, e2e.Shell(t, dir, asAdmin+script))) }
	const install, refusal = "kubectl apply --server-side -k manifests/base\n", `and then run "make undeploy"`
	run("make generate\n" + install)
	poll.Eventually(t, "the CRD and the policy", func() error {
		const try = "kubectl apply -f manifests/samples && kubectl delete --dry-run=server crd websites.shop.acme.io"
		output, _ := e2e.Shell(t, dir, asAdmin+try).CombinedOutput()
		return e2e.Contains(string(output), refusal)
	})
	if err := e2e.Contains(run("kubectl get crds -o jsonpath={..annotations}"), `"helm.sh/resource-policy":"keep"`,
		`"kustomize.toolkit.fluxcd.io/prune":"disabled"`, `"argocd.argoproj.io/sync-options":"Prune=false,Delete=false"`); err != nil {
		t.Errorf("the CRD's annotations: %v", err)
	}

	for range 2 {
		wantFailure(t, dir, asAdmin+"kubectl delete -k manifests/base --timeout=1m", refusal)
	}

	run(install + "kubectl get -f manifests/samples")
	run(e2e.CodeBlock(t, "docs/guides/deploy-an-operator.md", "Uninstall", "sh"))
	expectOnlyTheNamespace := func() {
		t.Helper()
		if left := run("kubectl get -k manifests/base --ignore-not-found -o name"); left != "namespace/shop-system\n" {
			t.Errorf("got these objects after uninstalling, want only the namespace:\n%s", left)
		}
	}
	expectOnlyTheNamespace()

	t.Log("The cluster lacks a kind of the overlay. kubectl reports that, and applies or deletes the other objects.")
	const noKind = `no matches for kind "PodMonitor"`
	wantFailure(t, dir, asAdmin+"kubectl apply --server-side -k manifests/monitoring", noKind)
	run("kubectl wait crd/websites.shop.acme.io --for=condition=Established")
	wantFailure(t, dir, asAdmin+"make undeploy OVERLAY=manifests/monitoring", noKind)
	expectOnlyTheNamespace()
}
