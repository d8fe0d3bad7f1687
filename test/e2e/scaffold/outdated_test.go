package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// These are sequences of steps, as testdata/spy.sh logs them.
const (
	codeSteps = "deepcopy client lister"
	apiSteps  = codeSteps + " crds"
	headSteps = "tidy roles"
	allSteps  = codeSteps + " tidy crds roles"
)

// edit is a change to a project from newSpiedProject. Each edit builds on the previous ones.
type edit struct {
	name   string
	script string // can use editHelpers
	want   string // the steps that the next "make test" runs
	// compare means that TestOnlyOutdatedStepsRun runs the real generators, and compares the result with a full run.
	// These edits come first, because a replayed output is stale.
	compare bool
}

const editHelpers = `
	types=pkg/apis/shop/v1alpha1/website_types.go controller=pkg/controller/website/controller.go
	marker='// +kubebuilder:rbac:groups=extra.acme.io,resources=things,verbs=get'
	change() { sed "$2" "$1" >bin/changed; if cmp -s bin/changed "$1"; then exit 1; fi; cat bin/changed >"$1"; }
	interrupt() { if SIGNAL=$1 INTERRUPT_AT=$2 make test; then exit 1; fi; }
`

var edits = []edit{
	{name: "a controller's logic", script: `change $controller 's/WithReplicas(1)/WithReplicas(2)/'`},
	{name: "a marker, an import and Steadwatch's alerts", want: headSteps, compare: true, script: `
		change $controller 's/resources=deployments/resources=statefulsets/'
		printf 'package website\nimport _ "k8s.io/metrics/pkg/apis/metrics"\n' >pkg/controller/website/metrics.go
		echo '# changed' >>"../a clone/manifests/monitoring/prometheusrule.yaml"`},
	{name: "a type in a replaced module", want: apiSteps, compare: true, script: `change "../a library/types.go" s/size/weight/`},

	{name: "a type in another package", want: apiSteps, script: `change pkg/common/types.go s/color/shade/`},
	{name: "a marker of the API", want: apiSteps, script: `change $types s/MinLength=1/MinLength=2/`},
	// The name sorts last. A new first function in the generated code would also outdate headSteps.
	{name: "an added type", want: apiSteps, script: `echo 'type Zone struct{}' >>$types`},
	{name: "a deleted type", want: apiSteps, script: `change $types '/^type Zone/d'`},
	{name: "a deleted import", want: headSteps, script: `rm pkg/controller/website/metrics.go`},
	{name: "an import of a test for another system", want: headSteps, script: `
		mkdir test; printf '//go:build plan9\n\npackage test\nimport _ "k8s.io/metrics/pkg/apis/metrics"\n' >test/a_test.go`},
	{name: "an import of Steadwatch", want: "tidy", script: `
		printf 'package manager\nimport _ "acme.test/library"\n' >"../a clone/pkg/manager/library.go"`},
	{name: "a requirement of Steadwatch", want: headSteps, script: `go mod edit -require=acme.test/library@v0.1.0 "../a clone/go.mod"`},

	{name: "a marker in a new file from Windows", want: headSteps, script: `
		mkdir other
		printf '\357\273\277package other\r\n\r\nvar a int\r\n\r\n%s\r\n\r\nfunc b() {}\r\n' "$marker" >"other/a b.go"`},
	{name: "a marker that becomes a doc comment", want: headSteps, script: `change "other/a b.go" 6d`},
	{name: "a marker above a block comment", want: headSteps, script: `
		printf '//go:build !plan9\n\npackage other\nvar c int\n\n%s\n/*\nfunc d() {}\n*/\n\nfunc e() {}\n' "$marker" >other/c.go`},
	{name: "a doc comment that starts before a block comment", want: headSteps, script: `change other/c.go '/^\*\/$/{n;d;}'`},
	{name: "a marker that leaves a doc comment", want: headSteps, script: `change other/c.go '/extra.acme.io/G'`},
	{name: "a marker in a block comment", want: headSteps, script: `change other/c.go '/^\/\*$/d; s|^.*extra.acme.io.*|/* &|'`},
	{name: "a build tag", want: headSteps, script: `change other/c.go 's/!plan9/plan9/'`},
	{name: "a nested module", want: headSteps, script: `echo 'module other' >other/go.mod`},

	{name: "an edited generated file", want: codeSteps, script: `echo '// edited' >>pkg/apis/shop/v1alpha1/zz_generated.deepcopy.go`},
	{name: "deleted generated files", want: codeSteps + " roles", script: `rm -r pkg/generated/listers manifests/base/roles.yaml`},
	{name: "a stray generated file", want: codeSteps, script: `
		cd pkg/generated/listers/shop/v1alpha1; cp website.go stray.go`},
	{name: "an edited CRD and a deleted go.sum", want: "tidy crds", script: `echo '# edited' >>manifests/base/crds.yaml; rm go.sum`},

	{name: "a killed run whose edit is undone", want: codeSteps, script: `
		change $types s/MinLength=2/MinLength=3/; interrupt KILL lister; change $types s/MinLength=3/MinLength=2/`},
	{name: "a run that is killed between steps", want: "crds", script: `change $types s/MinLength=2/MinLength=3/; interrupt KILL crds`},
	{name: "a terminated run", want: apiSteps, script: `change $types s/MinLength=3/MinLength=4/; interrupt TERM client`},

	{name: "a generator's version", want: allSteps, script: `change Makefile 's|controller-tools/v|controller-tools/v1|'`},
	{name: "a generator's binary", want: allSteps, script: `for file in bin/code-generator/*/client-gen; do echo >>$file; done`},
	{name: "the script", want: allSteps, script: `change hack/generate.sh s/shop-controller/shop-operator/`},

	{name: "a new vendor directory", want: "vendor", script: `mkdir vendor`},
	{name: "vendored logic of Steadwatch", want: "vendor", script: `echo '// changed' >>"../a clone/pkg/manager/manager.go"`},
	{name: "an edited vendored file", want: "vendor", script: `echo '// edited' >>vendor/acme.test/library/types.go`},
	{name: "a controller's logic with vendor", script: `change $controller 's/WithReplicas(2)/WithReplicas(3)/'`},
}

// A step runs the same commands as in a full run, so most edits only have to start the right steps.
// TestEachEditGivesTheResultOfAFullRun compares the result of every edit.
func TestOnlyOutdatedStepsRun(t *testing.T) {
	t.Parallel()
	p := newSpiedProject(t)
	for _, edit := range edits {
		p.check(t, edit)
	}

	for targets, want := range map[string]string{
		"test sweep": "outdated", "run": "outdated", "up": "outdated", "generate": "all", "test deploy IMAGE=a": "all",
	} {
		if err := e2e.Contains(p.run(t, "make --dry-run "+targets), "/controller-gen "+want+"\n"); err != nil {
			t.Errorf("make %s: %v", targets, err)
		}
	}
}

// spiedProject is a project that runs testdata/spy.sh instead of the go command and the generators.
type spiedProject struct{ dir, spy string }

// newSpiedProject returns a generated project whose API embeds a type of another package, and a type of a replaced
// module. The project has its own copy of Steadwatch, and all paths contain spaces.
func newSpiedProject(t *testing.T) spiedProject {
	t.Helper()
	parent := filepath.Dir(e2e.NewProject(t))
	p := spiedProject{dir: parent + "/my shop", spy: t.TempDir()}
	writeFile(t, p.spy+"/go", e2e.ReadFile(t, "testdata/spy.sh"))
	if err := os.Rename(parent+"/shop", p.dir); err != nil {
		t.Fatal(err)
	}
	p.run(t, `
		mkdir "$SPY"/{real,replay} "../a clone" "../a library" pkg/common
		mv bin/*/*/*-gen "$SPY/real"
		ln -s "$(command -v go)" "$SPY/real"
		chmod +x "$SPY/go"
		cp -R ../steadwatch/{go.mod,go.sum,cmd,manifests,pkg} "../a clone"
		echo 'module acme.test/library' >"../a library/go.mod"
		"$SPY/real/go" mod edit -replace "github.com/steadwatch/steadwatch=../a clone" -replace "acme.test/library=../a library"`)
	writeFile(t, parent+"/a library/types.go", "package library\n\ntype Box struct {\n\tA string `json:\"size\"`\n}\n")
	writeFile(t, p.dir+"/pkg/common/types.go", "package common\n\ntype Paint struct {\n\tB string `json:\"color\"`\n}\n")
	types := p.dir + "/pkg/apis/shop/v1alpha1/website_types.go"
	const spec = "type WebsiteSpec struct {\n"
	replaceInFile(t, types, spec, spec+"\tlibrary.Box `json:\",inline\"`\n\tcommon.Paint `json:\",inline\"`\n")
	replaceInFile(t, types, "import ", "import \"acme.test/library\"\nimport \"github.com/acme/shop/pkg/common\"\nimport ")

	p.expectSteps(t, "a new project", "make test", allSteps)
	p.run(t, `cp -R pkg manifests "$SPY/replay"`)
	installed := e2e.ReadFile(t, p.spy+"/installed")
	err := e2e.Contains(installed, "k8s.io/code-generator/cmd/client-gen@v", "sigs.k8s.io/controller-tools/cmd/controller-gen@v")
	if err != nil {
		t.Errorf("the installed generators: %v", err)
	}
	return p
}

// check makes an edit, and checks what the next "make test" generates.
func (p spiedProject) check(t *testing.T, e edit) {
	t.Helper()
	if !e.compare {
		p.run(t, "export REPLAY=1"+editHelpers+e.script)
		p.expectSteps(t, e.name, "REPLAY=1 make test", e.want)
		return
	}
	p.run(t, editHelpers+e.script)
	p.expectSteps(t, e.name, "make test", e.want)
	const checksums = "find . -path ./bin -prune -o -type f -exec cksum {} + | sort -k3"
	got := p.run(t, checksums)
	fullRun := allSteps + p.run(t, "[ ! -d vendor ] || printf ' vendor'")
	p.expectSteps(t, e.name, "make generate", fullRun)
	if diff := cmp.Diff(p.run(t, checksums), got); diff != "" {
		t.Errorf("%s: files (-full run +make test):\n%s", e.name, diff)
	}
}

func (p spiedProject) expectSteps(t *testing.T, name, script, want string) {
	t.Helper()
	writeFile(t, p.spy+"/log", "")
	p.run(t, script)
	if got := strings.Join(strings.Fields(e2e.ReadFile(t, p.spy+"/log")), " "); got != want {
		t.Errorf("%s: %s: got the steps %q, want %q", name, script, got, want)
	}
}

func (p spiedProject) run(t *testing.T, script string) string {
	t.Helper()
	command := e2e.Shell(t, p.dir, script)
	// A killed run leaves its temporary files behind.
	command.Env = append(command.Env, "SPY="+p.spy, "PATH="+p.spy+":"+os.Getenv("PATH"), "TMPDIR="+p.spy, "GOWORK=off")
	return string(e2e.Output(t, command))
}
