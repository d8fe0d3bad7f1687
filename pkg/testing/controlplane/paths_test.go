package controlplane_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestDownRemovesOnlyAControlPlane(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("work.txt", nil, 0o600))

	for _, dir := range []string{"", ".", "work.txt"} {
		if err := controlplane.Down(dir); err == nil {
			t.Errorf("Down(%q): got no error, want one", dir)
		}
	}

	must(t, controlplane.Down("missing"))
	if _, err := os.Stat("work.txt"); err != nil {
		t.Errorf("got %v, want the file to stay", err)
	}
}

func TestStartLeavesAFileThatIsGivenAsItsDirectory(t *testing.T) {
	controlplane.Binary(t, "kube-apiserver") // This skips the test if there are no binaries.
	file := filepath.Join(t.TempDir(), "work.txt")
	must(t, os.WriteFile(file, nil, 0o600))

	_, startErr := controlplane.Start(t.Context(), controlplane.Config{Dir: file})

	if _, err := os.Stat(file); err != nil || startErr == nil {
		t.Errorf("got %v from Start and %v for the file, want an error, and the file to stay", startErr, err)
	}
}

func TestApplyFileAppliesEveryManifestOfADirectory(t *testing.T) {
	t.Parallel()
	control, dir := plane.ForTest(t), t.TempDir()
	namespace := control.Namespace(t)
	for _, name := range []string{"kustomization.yml", "README.md"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("not an object"), 0o600))
	}
	if err := control.ApplyFile(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "has no files") {
		t.Errorf("without manifests: got %v, want an error that says so", err)
	}

	names := []string{"a.yaml", "b.yml", "c.json"}
	for _, name := range names {
		manifest := `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "` + namespace + `", "name": "` + name + `"}}`
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(manifest), 0o600))
	}
	must(t, control.ApplyFile(t.Context(), dir))

	for _, name := range names {
		_, err := configMaps(control.Config(), namespace).Get(t.Context(), name, metav1.GetOptions{})
		must(t, err)
	}
}
