package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// releasedCommit is the release with which the current code must stay compatible.
const releasedCommit = "d86c6fde55d9139a2f4b97739e2a8aebbd0b86e5"

// ReleasedSource returns a temporary directory with the files of the released commit, including its
// manifests. The test may change them. If the checkout lacks that commit, the test is skipped,
// which fails CI.
func ReleasedSource(t *testing.T) (dir string) {
	t.Helper()
	git := LookPath(t, "git")
	if exec.Command(git, "-C", Root(t), "cat-file", "-e", releasedCommit).Run() != nil {
		t.Skipf("needs the released commit %.8s: use a git clone with the whole history, or run git fetch --unshallow", releasedCommit)
	}
	dir = t.TempDir()
	extract := exec.Command("tar", "-xf", "-", "-C", dir)
	extract.Stdin = bytes.NewReader(Output(t, exec.Command(git, "-C", Root(t), "archive", releasedCommit)))
	Output(t, extract)
	return dir
}

// ReleasedControllerBinary returns the path of cmd/controller of the released commit. The source
// never changes, so the binary is built only if an earlier run has not left it in bin/e2e.
func ReleasedControllerBinary(t *testing.T) string {
	t.Helper()
	source, name := ReleasedSource(t), "controller-"+releasedCommit
	unlock, err := lock(name)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	file := filepath.Join(Root(t), "bin/e2e", name)
	if _, err := os.Stat(file); err != nil {
		build := Shell(t, source, `go build -buildvcs=false -ldflags="-s -w" -o "$OUT.new" ./cmd/controller && mv "$OUT.new" "$OUT"`)
		build.Env = append(build.Env, "OUT="+file)
		Output(t, build)
	}
	return file
}
