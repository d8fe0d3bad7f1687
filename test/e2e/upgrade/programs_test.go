package upgrade

import (
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// compile compiles all packages of a module and their tests, and links nothing.
const compile = "go list -export -test -tags long ./... >/dev/null"

func TestReleasedExamplesCompile(t *testing.T) { run(t, releasedExamples(t), compile) }

func TestReleasedProjectCompiles(t *testing.T) { run(t, releasedProject(t), compile) }

// releasedExamples returns the directory of the latest release's examples, which use the current library.
// The release's docs are beside them, because some of their tests read those pages.
func releasedExamples(t *testing.T) (dir string) {
	t.Helper()
	dir = e2e.LatestRelease.Source(t) + "/examples"
	useCurrentLibrary(t, dir)
	return dir
}

// releasedProject returns the directory of a project that the latest release has scaffolded and generated,
// and that then was upgraded to the current library.
func releasedProject(t *testing.T) (dir string) {
	t.Helper()
	release := e2e.LatestRelease.Source(t)
	run(t, release, "go run ./cmd/scaffold -module github.com/acme/shop -group shop.acme.io -kind Website ../shop")
	dir = release + "/../shop"
	e2e.ShareGenerators(t, dir)
	run(t, dir, "make generate")
	useCurrentLibrary(t, dir)
	return dir
}

// useCurrentLibrary makes a module take the library and its programs, such as cmd/sweep, from this checkout.
func useCurrentLibrary(t *testing.T, dir string) {
	t.Helper()
	run(t, dir, `go mod edit -replace "github.com/steadwatch/steadwatch=$CURRENT" && go mod tidy`)
}

// run runs a script that must succeed, and returns its output. $CURRENT is the root of this checkout.
func run(t *testing.T, dir, script string) string {
	t.Helper()
	command := e2e.Shell(t, dir, script)
	command.Env = append(command.Env, "GOWORK=off", "CURRENT="+e2e.Root(t))
	return string(e2e.Output(t, command))
}
