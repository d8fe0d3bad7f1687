package scaffold

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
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
	f := e2e.NewFixture(t, control)
	crashDeployedOperator(f, dir, run)
	run(e2e.CodeBlock(t, "docs/guides/deploy-an-operator.md", "Uninstall", "sh"))
	expectOnlyTheNamespace := func() {
		t.Helper()
		if left := run("kubectl get -k manifests/base --ignore-not-found -o name"); left != "namespace/shop-system\n" {
			t.Errorf("got these objects after uninstalling, want only the namespace:\n%s", left)
		}
		f.Check("the Leases after uninstalling", e2e.Equal(run(listLeases), "unrelated"))
	}
	expectOnlyTheNamespace()

	t.Log("The cluster lacks a kind of the overlay. kubectl reports that, and applies or deletes the other objects.")
	const noKind = `no matches for kind "PodMonitor"`
	wantFailure(t, dir, asAdmin+"kubectl apply --server-side -k manifests/monitoring", noKind)
	run("kubectl wait crd/websites.shop.acme.io --for=condition=Established")
	run(`echo '{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
		"metadata": {"name": "shop-shard-blue", "labels": {"steadwatch.tejo.dev/manager": "shop"}}}' | kubectl create -n shop-system -f -
		kubectl get -n shop-system deployment/shop -o yaml | sed 's/^  name: shop$/&-shard-blue/' | kubectl create -f -`)
	wantFailure(t, dir, asAdmin+"make undeploy OVERLAY=manifests/monitoring", noKind)
	f.Check("the Leases while a shard remains", e2e.Equal(run(listLeases), "shop-shard-blue unrelated"))
	run("kubectl delete -n shop-system deployment/shop-shard-blue")
	wantFailure(t, dir, asAdmin+"make undeploy OVERLAY=manifests/monitoring", noKind)
	expectOnlyTheNamespace()

	expectMakeRunToLead(f, dir, asAdmin)
}

const (
	listLeases = "kubectl get -n shop-system leases -o jsonpath={.items[*].metadata.name}"
	noServers  = " --metrics-bind-address=0 --health-probe-bind-address=0 --debug-bind-address=0"
)

// crashDeployedOperator runs the operator with the arguments and the ServiceAccount of its Deployment. It kills the leader,
// and checks that the restarted process ends the term long before the Lease expires. The restarted process keeps running.
func crashDeployedOperator(f *e2e.Fixture, dir string, run func(script string) string) {
	run(`GOWORK=off go build -o bin/ ./cmd/controller
		echo '{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "unrelated"}}' |
			kubectl create -n shop-system -f -`)
	f.WaitForAuthorizer()
	config, err := f.ControlPlane.ServiceAccountConfig(f.Context(), "shop-system", "shop")
	f.Must(err)
	args := run("kubectl get -n shop-system deployment/shop -o 'jsonpath={.spec.template.spec.containers[0].args[*]}'") + noServers +
		" --leader-election-namespace=shop-system --leader-elect-lease-duration=1h --kubeconfig=" + f.KubeconfigOf(config)
	start := func() *e2e.Process { return e2e.StartProgram(f, dir+"/bin/controller", nil, strings.Fields(args)...) }
	leader := start()
	poll.Eventually(f, "the Leases of a leader", func() error { return e2e.Equal(run(listLeases), "shop shop-canary unrelated") })
	if runtime.GOOS != "linux" {
		return // there is no /dev/shm
	}
	const getHolder = "kubectl get -n shop-system lease/shop -o jsonpath={.spec.holderIdentity}"
	killed := run(getHolder)

	leader.KillAndWait()
	start()

	poll.Eventually(f, "the end of the killed leader's term", func() error { return e2e.Equal(run(getHolder) == killed, false) })
}

func expectMakeRunToLead(f *e2e.Fixture, dir, asAdmin string) {
	command := e2e.Shell(f.T, dir, asAdmin+"exec make -o generate run ARGS='"+noServers+"'")
	command.Stderr, command.SysProcAttr = f.Output(), &syscall.SysProcAttr{Setpgid: true}
	f.Must(command.Start())
	defer func() {
		f.Must(syscall.Kill(-command.Process.Pid, syscall.SIGTERM))
		_ = command.Wait() // make reports the signal as an error
	}()
	poll.Eventually(f, `the Lease of "make run"`, func() error { return e2e.Shell(f.T, dir, asAdmin+"kubectl get lease/shop").Run() })
}
