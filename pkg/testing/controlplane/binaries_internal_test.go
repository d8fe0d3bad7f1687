package controlplane

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// Every binary in these tests is a script that ends with the name of the source that provided it.
const scriptStart = "#!/bin/sh\n# "

// Stand-ins for go build and for a package manager.
const (
	fakeGo = `while [ $# -gt 0 ]; do [ "$1" != -o ] || printf '#!/bin/sh\n# compiled' >"$2"; shift; done`

	installs = `case "$*" in *"--override-channels --channel conda-forge"*) ;; *) exit 1;; esac
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin"
for name in kube-apiserver kube-controller-manager kube-scheduler kubectl helm; do
  printf '#!/bin/sh\n# conda' >"$2/bin/$name"
  chmod +x "$2/bin/$name"
done
`
	fails           = installs + "echo solving; echo nothing provides it; exit 1"
	hangs           = installs + "sleep 3600"
	installsNothing = "true"
)

func writeScript(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}

// machine describes which sources of binaries are available in a test.
type machine struct {
	assets, cached []string // programs
	canDownload    bool
	manager        string // a script
	goos, forced   string
}

func (m machine) sources(t *testing.T) sources {
	tools := t.TempDir()
	writeScript(t, tools, "go", "#!/bin/sh\n"+fakeGo)
	t.Setenv("PATH", tools+":/usr/bin:/bin")
	pinned := pinnedRelease(t.TempDir())
	pinned.client = &http.Client{Transport: roundtrip.Func(func(r *http.Request) (*http.Response, error) {
		const program = scriptStart + "downloaded"
		response := httptest.NewRecorder()
		switch {
		case !m.canDownload:
			response.WriteHeader(http.StatusForbidden)
		case strings.HasSuffix(r.URL.Path, ".sha256"):
			fmt.Fprintf(response, "%x", sha256.Sum256([]byte(program)))
		default:
			fmt.Fprint(response, program)
		}
		return response.Result(), nil
	})}

	s := sources{assets: t.TempDir(), forced: m.forced, pinned: pinned}
	s.conda = condaForge{goos: cmp.Or(m.goos, "linux"), cache: t.TempDir(), timeout: time.Minute}
	if m.manager != "" {
		s.conda.manager = writeScript(t, tools, "micromamba", "#!/bin/sh\n"+m.manager)
	}
	if m.manager == hangs {
		s.conda.timeout = 200 * time.Millisecond
	}
	for _, name := range m.assets {
		writeScript(t, s.assets, name, scriptStart+"assets")
	}
	for _, name := range m.cached {
		writeScript(t, s.pinned.cache, name, scriptStart+"cached")
	}
	return s
}

// origins returns the source of each program, or "-".
func origins(s sources, names ...string) string {
	var all []string
	for _, name := range names {
		content, _ := os.ReadFile(s.find(name)) // empty if it is missing
		all = append(all, cmp.Or(strings.TrimPrefix(string(content), scriptStart), "-"))
	}
	return strings.Join(all, " ")
}

func TestOrderOfSources(t *testing.T) {
	const compiled = "compiled compiled compiled"
	downloaded := map[string]string{"linux": "downloaded", "darwin": "conda"}[runtime.GOOS] // Kubernetes has no servers for macOS
	for name, test := range map[string]struct {
		machine
		want, wantLine string // the sources of etcd, kube-apiserver and kube-scheduler
	}{
		"assets": {
			machine: machine{assets: fullBinaries, cached: fullBinaries, manager: installs},
			want:    "assets assets assets",
		},
		"the cache": {
			machine: machine{cached: fullBinaries, canDownload: true, manager: installs},
			want:    "cached cached cached",
		},
		"the assets of envtest": {
			machine: machine{assets: minimalBinaries, manager: installs},
			want:    "assets conda conda",
		},
		"a download": {
			machine: machine{canDownload: true, manager: installs},
			want:    "compiled " + downloaded + " " + downloaded,
		},
		"conda-forge": {machine{manager: installs}, "compiled conda conda", "installing kubernetes-server=1.34.3 from conda-forge"},
		"one version": {
			machine: machine{cached: minimalBinaries, manager: installs},
			want:    "cached conda conda",
		},
		"no manager":          {machine: machine{}, want: compiled},
		"it fails":            {machine{manager: fails}, compiled, "=1.34.3: micromamba: exit status 1: nothing provides it\n"},
		"it hangs":            {machine{manager: hangs}, compiled, "micromamba has not finished in 200ms\n"},
		"it installs nothing": {machine{manager: installsNothing}, compiled, "cannot use conda-forge"},
		"no build":            {machine{manager: installs, goos: "darwin"}, compiled, "no package kubernetes-server=1.34.3 for darwin\n"},
		"forced to pinned": {
			machine: machine{assets: fullBinaries, manager: installs, forced: forcePinned},
			want:    "assets compiled compiled",
		},
		"forced to conda-forge": {
			machine: machine{cached: fullBinaries, canDownload: true, manager: installs, forced: forceConda},
			want:    "cached conda conda",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := test.sources(t).forBinaries(fullBinaries)
			var out strings.Builder

			err := s.ensure(t.Context(), fullBinaries, nil, log.New(&out, "", 0))

			if got := origins(s, "etcd", "kube-apiserver", "kube-scheduler"); got != test.want || err != nil {
				t.Errorf("got the sources %q and the error %v, want %q", got, err, test.want)
			}
			if !strings.Contains(out.String(), test.wantLine) {
				t.Errorf("want %q in the output, got:\n%s", test.wantLine, &out)
			}
			if left, _ := filepath.Glob(filepath.Join(s.conda.cache, "partial-*")); len(left) > 0 {
				t.Errorf("got the folders %q, want none left behind", left)
			}
		})
	}
}

func TestAssetsOfEnvtestServeOnlyTheMinimalControlPlane(t *testing.T) {
	s := machine{assets: minimalBinaries, canDownload: true, manager: installs}.sources(t)

	if err := s.ensureForTests(t.Context(), log.New(t.Output(), "", 0)); err != nil {
		t.Fatal(err)
	}

	if got := origins(s.forBinaries(minimalBinaries), minimalBinaries...); got != "assets assets" {
		t.Errorf("got the sources %q for the minimal control plane, want the assets", got)
	}
	if got := s.forBinaries(fullBinaries).missing(fullBinaries...); len(got) > 0 {
		t.Errorf("got a full control plane without %q, want all binaries", got)
	}
}

func TestForcedCondaForgeIsNeverReplaced(t *testing.T) {
	s := machine{cached: fullBinaries, manager: fails, forced: forceConda}.sources(t)
	err := s.ensure(t.Context(), minimalBinaries, nil, log.New(t.Output(), "", 0))
	if err == nil || !strings.Contains(err.Error(), "unset STEADWATCH_K8S") {
		t.Errorf("got the error %v, want one that names the variable", err)
	}
}

func TestTestsGetWhatNeedNotBeCompiled(t *testing.T) {
	for want, m := range map[string]machine{
		"conda conda compiled conda": {manager: installs},
		"compiled - - conda":         {manager: installs, goos: "darwin"},
		"compiled - - -":             {},
	} {
		s := m.sources(t)

		err := s.ensureForTests(t.Context(), log.New(t.Output(), "", 0))

		if got := origins(s, "kube-apiserver", "kube-scheduler", "kwok", "kubectl"); got != want || err != nil {
			t.Errorf("got the sources %q and the error %v, want %q", got, err, want)
		}
	}
}

func TestLogProgressRepeatsUntilDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		done := logProgress(log.New(&out, "", 0), "compiling")
		time.Sleep(40 * time.Second)
		done()
		time.Sleep(time.Hour)

		if got, want := out.String(), "compiling\nstill compiling (15s elapsed)\nstill compiling (30s elapsed)\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
