package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
)

// tool returns the path of a program. If it is not installed, the test is skipped, or fails with CI=true.
func tool(t testing.TB, name string) string {
	t.Helper()
	if testing.Short() {
		t.Skipf("needs %s: run without -short", name)
	}
	path, err := exec.LookPath(name)
	if err != nil {
		skipUnlessCI(t, "needs "+name+": install it and add it to PATH")
	}
	return path
}

func skipUnlessCI(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatal(reason)
	}
	t.Skip(reason)
}

// stdout runs a command that must succeed and returns its standard output.
func stdout(t testing.TB, command *exec.Cmd) []byte {
	t.Helper()
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", command, err, out, &stderr)
	}
	return out
}

// kustomize builds a kustomization that lies next to a copy of manifests/.
func kustomize(t *testing.T, kustomization string) []byte {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir+"/manifests", os.DirFS("../../manifests")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/kustomization.yaml", []byte(kustomization), 0o600); err != nil {
		t.Fatal(err)
	}
	return stdout(t, exec.Command("go", "tool", "-C", "../tools", "kustomize", "build", dir))
}

// newEmptyWorld returns a namespace in a control plane of its own, without CRDs or controllers.
func newEmptyWorld(t *testing.T, config controlplane.Config) *world {
	t.Helper()
	control := controlplane.ForTest(t, config)
	w := &world{T: t, control: control, ns: control.Namespace(t), kube: kubernetes.NewForConfigOrDie(control.Config())}
	w.apps = versioned.NewForConfigOrDie(control.Config()).PlatformV1alpha1().WebApps(w.ns)
	return w
}

// asAdmin returns a command that has kubectl in its PATH and the control plane in its KUBECONFIG.
func (w *world) asAdmin(program string, args ...string) *exec.Cmd {
	command := exec.Command(program, args...)
	command.Env = append(os.Environ(),
		"KUBECONFIG="+w.control.KubeconfigFile(),
		"KUBECACHEDIR="+w.control.Dir()+"/kubectl-cache",
		"PATH="+filepath.Dir(controlplane.Binary(w, "kubectl"))+":"+os.Getenv("PATH"))
	return command
}

// applyWebApp applies a WebApp. labels and spec are the fields of YAML flow mappings.
func (w *world) applyWebApp(name, labels, spec string) {
	w.Helper()
	w.must(w.control.Apply(w.Context(), []byte(`
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: `+name+`, namespace: `+w.ns+`, labels: {`+labels+`}}
spec: {image: "web:1", `+spec+`}`)))
}
