package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// tool returns the path of a program. If it is not installed, the test is skipped, which fails CI.
func tool(t testing.TB, name string) string {
	t.Helper()
	if testing.Short() {
		t.Skipf("needs %s: run without -short", name)
	}
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skip("needs " + name + ": install it and add it to PATH")
	}
	return path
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

// The Go programs that tests run. Each is built once, on first use.
var (
	controllerProgram = buildOnce("../..", "./cmd/controller", "controller")
	pluginProgram     = buildOnce("../..", "./cmd/kubectl-steadwatch", "kubectl-steadwatch")
	kustomizeProgram  = buildOnce("../tools", "sigs.k8s.io/kustomize/kustomize/v5", "kustomize")
)

// buildOnce returns a function that builds a package of a module and returns the program's path. It uses the compiler
// flags of goenv.sh, for which the build cache is warm, and a fixed path, so that an unchanged program is not linked again.
func buildOnce(module, pkg, name string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		path, err := filepath.Abs(filepath.Join("../../bin/system-test", name))
		if err != nil {
			return "", err
		}
		build := exec.Command("../goenv.sh", "go", "build", "-C", module, "-buildvcs=false", "-ldflags=-s -w", "-o", path, pkg)
		if out, err := build.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
		}
		return path, nil
	})
}

func built(t testing.TB, program func() (string, error)) string {
	t.Helper()
	path, err := program()
	if err != nil {
		t.Fatal(err)
	}
	return path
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
	return kustomizeBuild(t, dir)
}

func kustomizeBuild(t *testing.T, dir string) []byte {
	t.Helper()
	if testing.Short() {
		t.Skip("needs to build kustomize: run without -short")
	}
	return stdout(t, exec.Command(built(t, kustomizeProgram), "build", dir))
}

// asAdmin returns a command that has kubectl in its PATH and the control plane in its KUBECONFIG.
func (f *fixture) asAdmin(program string, args ...string) *exec.Cmd {
	command := exec.Command(program, args...)
	command.Env = append(os.Environ(),
		"KUBECONFIG="+f.control.KubeconfigFile(),
		"KUBECACHEDIR="+f.control.Dir()+"/kubectl-cache",
		"PATH="+filepath.Dir(controlplane.Binary(f, "kubectl"))+":"+os.Getenv("PATH"))
	return command
}

// read returns the content of a file that must exist.
func read(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// codeBlock returns the first block of code in a language that a page has in the section with that heading.
func codeBlock(t *testing.T, page, heading, language string) string {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "../../"+page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, rest, found := strings.Cut(section, "```"+language+"\n")
	if !found {
		t.Fatalf("got no code under %q in %s, want a block of %s", heading, page, language)
	}
	code, _, _ := strings.Cut(rest, "```")
	return code
}
