package e2e

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"testing"
)

// Release is a commit with which the current code must stay compatible.
type Release string

const (
	// FirstRelease stored the oldest objects that the current controller must take over.
	FirstRelease Release = "d86c6fde55d9139a2f4b97739e2a8aebbd0b86e5"
	// LatestRelease is also the release whose programs must work with the current library.
	LatestRelease Release = "68329766b76f3cbe085ed2784823f8f419d57abd"
)

// String returns the abbreviated hash of the commit.
func (r Release) String() string { return string(r[:8]) }

// Source returns a temporary directory with the files of the release, including its manifests. The
// test may change them. If the checkout lacks the commit, the test is skipped, which fails CI.
func (r Release) Source(t *testing.T) (dir string) {
	t.Helper()
	git := LookPath(t, "git")
	if exec.Command(git, "-C", Root(t), "cat-file", "-e", string(r)).Run() != nil {
		t.Skipf("needs the released commit %v: use a git clone with the whole history, or run git fetch --unshallow", r)
	}
	dir = t.TempDir()
	extract := exec.Command("tar", "-xf", "-", "-C", dir)
	extract.Stdin = bytes.NewReader(Output(t, exec.Command(git, "-C", Root(t), "archive", string(r))))
	Output(t, extract)
	return dir
}

// Dependencies selects the versions of the modules with which a release is built.
type Dependencies string

const (
	// ReleasedDependencies are the versions in the release's go.mod. If they differ from the
	// current versions, client-go is compiled again, which takes minutes.
	ReleasedDependencies Dependencies = "released"
	// CurrentDependencies are the versions in this checkout's go.mod.
	CurrentDependencies Dependencies = "current"
)

// ControllerBinary builds the release's cmd/controller, and returns the path of the binary.
func (r Release) ControllerBinary(t *testing.T, dependencies Dependencies) string {
	t.Helper()
	source := r.Source(t)
	if dependencies == CurrentDependencies {
		require := Shell(t, source, `go mod edit $(awk '$2 ~ /^v[0-9]/ { print "-require=" $1 "@" $2 }' "$ROOT/go.mod")
			cat "$ROOT/go.sum" >>go.sum`)
		require.Env = append(require.Env, "ROOT="+Root(t))
		Output(t, require)
	}
	Output(t, Shell(t, source, `go build -mod=mod -buildvcs=false -ldflags="-s -w" -o controller ./cmd/controller`))
	return filepath.Join(source, "controller")
}
