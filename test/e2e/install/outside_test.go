package install

import (
	"fmt"
	"os"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const module = "github.com/steadwatch/steadwatch"

// TestInstallFromAGitURL uses no file of the checkout. TestInstallFromARelease also tests the new project.
func TestInstallFromAGitURL(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	dir, source := followReadme(t, "")

	e2e.Output(t, e2e.Shell(t, source, "GOBIN="+dir+" go install -ldflags='-s -w' ./cmd/controller ./cmd/kubectl-steadwatch"))
	runScript(f, "kubectl apply -k file://"+dir+"/repository//manifests")

	expectControllerAndPluginWork(f, dir+"/controller", dir+"/kubectl-steadwatch")
}

// followReadme commits the checkout's files to a new repository, with the tag unless it is empty,
// and lets git use that repository for the module's URL. It then runs the README's commands for the
// library, which create dir/shop. It returns the directory of the downloaded module as source.
func followReadme(t *testing.T, tag string) (dir, source string) {
	t.Helper()
	e2e.LookPath(t, "git")
	dir = t.TempDir()
	// A separate module cache keeps the invented version out of the real module cache.
	const prepare = `mkdir repository operator
		git -C "$ROOT" ls-files -z --cached --others --exclude-standard | tar -c -C "$ROOT" --null -T - | tar -x -C repository
		export GIT_CONFIG_GLOBAL=$PWD/gitconfig
		git config --global "url.file://$PWD/repository.insteadOf" "https://$MODULE"
		(cd repository && git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm first)
		[ -z "$TAG" ] || git -C repository tag "$TAG"
		export GOPROXY=file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY) GOPRIVATE=$MODULE GOSUMDB=off
		export GOMODCACHE=$PWD/cache GOFLAGS="$GOFLAGS -modcacherw" GOWORK=off
		cd operator
		go mod init example.com/operator
`
	const describe = `go list -m -f '{{.Version}} {{.Dir}}' "$MODULE" >../downloaded`
	command := e2e.Shell(t, dir, prepare+e2e.CodeBlock(t, "README.md", "Use the library", "sh")+describe)
	command.Env = append(command.Env, "ROOT="+e2e.Root(t), "MODULE="+module, "TAG="+tag)
	e2e.Output(t, command)

	version, source, _ := strings.Cut(strings.TrimSpace(e2e.ReadFile(t, dir+"/downloaded")), " ")
	if got := e2e.ReadFile(t, dir+"/shop/go.mod"); !strings.Contains(got, module+" "+version+"\n") || strings.Contains(got, "replace") {
		t.Fatalf("got this go.mod, want it to require %s without a replace directive:\n%s", version, got)
	}
	return dir, source
}

// expectControllerAndPluginWork runs a controller with the permissions of the installation, and
// asks the plugin about a new WebApp.
func expectControllerAndPluginWork(f *e2e.Fixture, controller, plugin string) {
	f.Helper()
	f.WaitForAuthorizer()
	p := e2e.StartProcess(f, controller, "", f.KubeconfigOf(f.InstalledCredentials("steadwatch")), nil,
		"--leader-election-namespace=steadwatch-system", e2e.LongLeaseFlag)
	runScript(f, "kubectl wait --for=condition=Established crd/webapps.platform.tejo.dev")
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")

	// The pods are simulated. So the leader gets a pod with its name, and kubectl only pretends to forward a port.
	lease, err := f.Kube.CoordinationV1().Leases("steadwatch-system").Get(f.Context(), "steadwatch", metav1.GetOptions{})
	f.Must(err)
	pod, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_")
	runScript(f, fmt.Sprintf("kubectl run %s -n steadwatch-system --image=a --override-type=json --overrides='[{%s, \"value\": %s}]'",
		pod, `"op": "replace", "path": "/spec"`, e2e.ToJSON(f.InstalledPod("steadwatch"))))
	bin := f.TempDir()
	const wrapper = `#!/bin/sh
		case "$*" in *port-forward*) echo "Forwarding from %s -> 8082"; exit; esac
		exec %q "$@"`
	f.Must(os.WriteFile(bin+"/kubectl", fmt.Appendf(nil, wrapper, p.DebugAddress, controlplane.Binary(f, "kubectl")), 0o700))
	f.Must(os.Symlink(plugin, bin+"/kubectl-steadwatch"))
	poll.Eventually(f, "the plugin's explanation", func() error {
		script := fmt.Sprintf("PATH=%q:$PATH; kubectl steadwatch explain webapp/web -n %s", bin, f.Namespace)
		output, _ := shellCommand(f, script).CombinedOutput()
		return e2e.Contains(string(output), "converged: ")
	})
}
