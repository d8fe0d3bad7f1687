//go:build long && linux

package install

import (
	"os/exec"
	"runtime"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestInstallFromARelease uses only the files of "make release", and the module with the release's tag.
func TestInstallFromARelease(t *testing.T) {
	const suffix = "_linux_" + runtime.GOARCH
	dir, source := followReadme(t, "v0.2.3")
	e2e.Output(t, exec.Command("make", "-C", dir+"/repository", "release", "VERSION=v0.2.3", "PLATFORMS=linux/"+runtime.GOARCH))
	e2e.Output(t, e2e.Shell(t, dir, `mv repository/bin/v0.2.3 release && rm -rf repository
		cd release && sha256sum --check SHA256SUMS && tar -xf image.tar
		mkdir rootfs && for blob in blobs/sha256/*; do if gzip -t "$blob"; then tar -xzf "$blob" -C rootfs; fi; done`))

	t.Run("controller and plugin", func(t *testing.T) {
		f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
		runScript(f, "kubectl apply -f "+dir+"/release/install.yaml")
		expectControllerAndPluginWork(f, dir+"/release/rootfs/controller", dir+"/release/kubectl-steadwatch"+suffix)
	})
	t.Run("scaffold", func(t *testing.T) {
		// The binary must write the same project as "go run" did, so one "make test" covers both.
		// The replace directive lets the project use the real module cache, for which the build cache is warm.
		output := e2e.Output(t, e2e.Shell(t, dir+"/release", "./scaffold"+suffix+` -module github.com/acme/shop \
			-group shop.acme.io -kind Website shop
			diff -r shop ../shop
			cd shop && go mod edit -replace=`+module+"="+source+` && make test ARGS="-v -vet=off"`))
		if err := e2e.Contains(string(output), "--- PASS: TestWebsiteSampleBecomesReady"); err != nil {
			t.Error(err)
		}
	})
}
