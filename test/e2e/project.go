package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var generatorPrograms = []*program{
	{module: "../../../hack/tools", pkg: "k8s.io/code-generator/cmd/deepcopy-gen"},
	{module: "../../../hack/tools", pkg: "k8s.io/code-generator/cmd/client-gen"},
	{module: "../../../hack/tools", pkg: "k8s.io/code-generator/cmd/lister-gen"},
	{module: "../../../hack/tools", pkg: "sigs.k8s.io/controller-tools/cmd/controller-gen"},
}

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
	ShareGenerators(t, parent+"/shop")
	return parent + "/shop"
}

// ShareGenerators gives a project the generators of hack/tools, so that its Makefile does not compile them with
// other dependencies. A project that asks for another version still installs that version.
func ShareGenerators(t *testing.T, dir string) {
	t.Helper()
	tools := ReadFile(t, Root(t)+"/hack/tools/go.mod")
	for _, generator := range generatorPrograms {
		module, name, _ := strings.Cut(generator.pkg, "/cmd/")
		version := regexp.MustCompile(module + ` (v\S+)`).FindStringSubmatch(tools)[1]
		bin := filepath.Join(dir, "bin", path.Base(module), version)
		if err := errors.Join(os.MkdirAll(bin, 0o700), os.Symlink(generator.path(t), bin+"/"+name)); err != nil {
			t.Fatal(err)
		}
	}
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
