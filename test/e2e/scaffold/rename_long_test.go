//go:build long

package scaffold

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The controller uses v2, while the sample and the stored objects use v1alpha1.
func TestRenamedFieldOnLocalClusters(t *testing.T) {
	t.Parallel()
	steps, dir := renameSteps(t), e2e.NewProject(t)
	env := fmt.Sprintf("export GOWORK=off KUBECONFIG=$PWD/.run/kubeconfig PATH=%q:$PATH\n", filepath.Dir(controlplane.Binary(t, "kubectl")))
	skipMake := env + "make() { :; }\n"
	followText(t, dir, skipMake, steps[""])
	followText(t, dir, skipMake, steps["Move the controller"])
	makeTest(t, dir, "TestWebsiteSampleBecomesReady")

	defer func() { e2e.Output(t, e2e.Shell(t, dir, "make down")) }()
	got := e2e.Output(t, e2e.Shell(t, dir, env+`make up
		set -m
		make run ARGS='`+noServers+`' >&2 &
		trap "kill -- -$!" EXIT
		kubectl wait --for=create lease/shop --timeout=5m
		kubectl apply -f manifests/samples
		kubectl wait websites.v2.shop.acme.io website-sample --for=condition=Ready --timeout=3m
		kubectl get websites.v1alpha1.shop.acme.io website-sample -o 'jsonpath={.spec}'`))
	if err := e2e.Contains(string(got), `{"image":"nginx:1.28"}`); err != nil {
		t.Error(err)
	}

	t.Log(string(e2e.Output(t, e2e.Shell(t, dir, "make sweep"))))
}
