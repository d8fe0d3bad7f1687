//go:build long

package scaffold

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestProjectWithKindNamedLikeItsChild(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/apps"
	e2e.Output(t, e2e.Shell(t, e2e.Root(t), "go run ./cmd/scaffold -module apps -group apps.acme.io -kind Deployment "+dir))
	makeTest(t, dir, "TestDeploymentSampleBecomesReady")
	lint(t, dir)
	e2e.Output(t, e2e.Shell(t, dir, "make sweep"))

	const apply = "state, err := c.applyChildren(ctx, object)"
	for _, mistake := range []struct{ file, before, after, want string }{
		{
			file:   "pkg/controller/deployment/controller.go",
			before: apply,
			after:  `object.Spec.Image = "other"; ` + apply,
			want:   "ALTERED!",
		},
		{
			file:   "manifests/base/roles.yaml",
			before: "apiGroups:\n  - apps\n",
			after:  "apiGroups:\n  - other\n",
			want:   "the program lacks a permission",
		},
		{
			file:   "pkg/controller/deployment/controller.go",
			before: "ments\")\n",
			after:  "mnets\")\n",
			want:   "no such resource exists: deploymnets",
		},
		{file: "pkg/apis/apps/v1alpha1/register.go", before: "&Deployment{}, ", want: "add the type to AddToScheme"},
	} {
		file := dir + "/" + mistake.file
		original := e2e.ReadFile(t, file)
		replaceInFile(t, file, mistake.before, mistake.after)
		wantFailure(t, dir, "go test -vet=off -run BecomesReady ./cmd/controller", mistake.want)
		writeFile(t, file, original)
	}
}

// The first kind of this project is cluster-scoped and has an irregular plural. Its group has a hyphen.
func TestProjectFromReleasedVersion(t *testing.T) {
	t.Parallel()
	const module = "github.com/steadwatch/steadwatch"
	parent := t.TempDir()
	dir := parent + "/pet-shop"
	publish(t, parent+"/proxy", module, "v0.1.0")
	// A separate module cache keeps the invented version out of the real module cache.
	e2e.Output(t, e2e.Shell(t, parent, `
		export GOPROXY=file://$PWD/proxy,file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY) GOSUMDB=off GOMODCACHE=$PWD/cache
		go run -modcacherw `+module+`/cmd/scaffold@v0.1.0 \
			-module acme.test/Team/pets/v2 -group pet-shop.acme.io -version v2 -kind Mouse -plural mice -cluster-scoped pet-shop`))
	if got := e2e.ReadFile(t, dir+"/go.mod"); !strings.Contains(got, module+" v0.1.0\n") || strings.Contains(got, "replace") {
		t.Fatalf("got this go.mod, want it to require v0.1.0 without a replace directive:\n%s", got)
	}

	// The project must need only the files that the go command has downloaded.
	e2e.Output(t, e2e.Shell(t, dir, "mv ../cache/"+module+"@v0.1.0 ../downloaded && go mod edit -replace="+module+"=../downloaded"))
	e2e.Output(t, e2e.Shell(t, e2e.Root(t), "go run ./cmd/scaffold add -kind Backup "+dir))
	makeTest(t, dir, "TestMouseSampleBecomesReady", "TestBackupSampleBecomesReady")
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	f.ExpectServerSideApplyChangesNothing(e2e.KustomizeBuild(t, dir+"/manifests/base"))
	lint(t, dir)
	// Step 4 creates the Backup. Each run has the steps of both kinds.
	e2e.Output(t, e2e.Shell(t, dir, `make sweep ARGS="-run step4-crash-after-create"`))
}

func TestProjectCompilesFromVendor(t *testing.T) {
	t.Parallel()
	e2e.Output(t, e2e.Shell(t, e2e.NewProject(t), `mkdir vendor && make test ARGS="-vet=off -mod=vendor"`))
}

func TestEachEditGivesTheResultOfAFullRun(t *testing.T) {
	t.Parallel()
	p := newSpiedProject(t)
	for _, edit := range edits {
		edit.compare = true
		p.check(t, edit)
	}
}

// lint checks a project with the linters of this repository.
func lint(t *testing.T, dir string) {
	t.Helper()
	root := e2e.Root(t)
	e2e.Output(t, e2e.Shell(t, dir, e2e.LookPath(t, "actionlint")+` .github/workflows/ci.yaml
		"$(go tool -C '`+root+`/hack/tools/golangci-lint' -n golangci-lint)" run --allow-parallel-runners -c '`+root+`/.golangci.yaml'`))
}

// publish writes the root module to a directory that GOPROXY can name.
func publish(t *testing.T, proxy, module, version string) {
	t.Helper()
	var archive bytes.Buffer
	writer, root := zip.NewWriter(&archive), e2e.Root(t)
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() {
			if _, err := os.Stat(filepath.Join(root, path, "go.mod")); err == nil || path == "bin" || path[0] == '.' {
				return fs.SkipDir
			}
			return nil
		}
		file, err := writer.Create(module + "@" + version + "/" + path)
		if err == nil {
			_, err = io.WriteString(file, e2e.ReadFile(t, filepath.Join(root, path)))
		}
		return err
	})
	dir := proxy + "/" + module + "/@v/"
	if err := errors.Join(err, writer.Close(), os.MkdirAll(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir+"list", version)
	writeFile(t, dir+version+".info", `{"Version": "`+version+`"}`)
	writeFile(t, dir+version+".mod", e2e.ReadFile(t, root+"/go.mod"))
	writeFile(t, dir+version+".zip", archive.String())
}
