//go:build long

package docs

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/steadwatch/steadwatch/hack/e2e"
)

// TestTemplate starts a new controller as docs/embed.md says, with only those files of Steadwatch that "go get" delivers.
func TestTemplate(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(t.TempDir(), "web-shop")
	run := func(args ...string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), root+"/hack/goenv.sh", args...)
		command.Dir = folder
		return string(e2e.Output(t, command))
	}
	e2e.Output(t, exec.Command("../../goenv.sh", "../../new-controller.sh", folder, "acme.test/platform-team/shop", "web-shop.acme.test"))
	const oldNames = `grep -rE 'example\.com|/example/|ExampleV1|platform([^-]|$)' . | grep -vE 'registry\.example|foo\.example|^./go.mod'`
	if got := run("sh", "-c", oldNames+" || true"); got != "" {
		t.Errorf("got names of the examples, want none:\n%s", got)
	}

	run("go", "mod", "edit", "-replace=github.com/steadwatch/steadwatch="+copyAsDownloaded(t, root))
	run("./update-codegen.sh")
	run("env", "CI=true", "go", "test", "-vet=off", "./...")

	// A sweep needs no file of Steadwatch at run time. The examples' own tests play the other scenarios.
	run("go", "mod", "vendor")
	run("go", "test", "-vet=off", "-trimpath", "-tags=long", "-run=TestSweepCronJob", ".")

	// The command that gets the control plane works from the new module, with an empty cache of binaries.
	run("sh", "-c", `GOCACHE=$(go env GOCACHE) XDG_CACHE_HOME=$0 KUBEBUILDER_ASSETS= \
		go run -mod=readonly github.com/steadwatch/steadwatch/cmd/controlplane build etcd`, t.TempDir())
}

// copyAsDownloaded copies a module as "go get" would deliver it, without nested modules and without
// execute permissions.
func copyAsDownloaded(t *testing.T, module string) string {
	t.Helper()
	target := t.TempDir()
	err := fs.WalkDir(os.DirFS(module), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() {
			if _, err := os.Stat(filepath.Join(module, path, "go.mod")); err == nil || path == "bin" || path[0] == '.' {
				return fs.SkipDir
			}
			return os.Mkdir(filepath.Join(target, path), 0o700)
		}
		content, err := os.ReadFile(filepath.Join(module, path))
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(target, path), content, 0o400)
	})
	if err != nil {
		t.Fatal(err)
	}
	return target
}
