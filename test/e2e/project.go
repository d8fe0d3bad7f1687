package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// NewProject creates a project with the first command of the tutorial, and returns its directory.
func NewProject(t *testing.T) (dir string) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs to build a project: run without -short")
	}
	// The tutorial works next to a clone named steadwatch.
	parent := t.TempDir()
	if err := os.Symlink(Root(t), parent+"/steadwatch"); err != nil {
		t.Fatal(err)
	}
	command, _, _ := strings.Cut(CodeBlock(t, "docs/tutorials/first-operator.md", "1. Create a project", "sh"), "\n")
	Output(t, Shell(t, parent, command))
	return parent + "/shop"
}

// Shell returns a command that runs a script in dir, with the compiler flags of goenv.sh.
func Shell(t *testing.T, dir, script string) *exec.Cmd {
	command := exec.Command(Root(t)+"/hack/goenv.sh", "bash", "-euc", script)
	command.Dir = dir
	// The variables of the make that runs this test, such as ARGS, must not reach another make.
	command.Env = append(command.Environ(), "MAKEFLAGS=", "ARGS=")
	return command
}

// Root returns the absolute path of the repository.
func Root(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}
