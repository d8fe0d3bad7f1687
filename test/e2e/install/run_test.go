package install

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// runProjects maps each project with a target "run" to a script that copies that target into the directory $1.
// The operator from the scaffold is named steadwatch too, so that one installation serves both projects.
var runProjects = map[string]string{
	"Steadwatch": `cp Makefile "$1"; cp hack/*.sh "$1/hack"`,
	"scaffold": `for file in cmd/scaffold/template/Makefile.tmpl cmd/scaffold/template/hack/*.tmpl; do
			sed 's/{{.Name}}/steadwatch/g' $file >"$1/$(echo $file | sed 's|.*template/||; s|.tmpl$||')"
		done
		mkdir -p "$1/manifests/base"
		cp manifests/crd/platform.tejo.dev_webapps.yaml "$1/manifests/base/crds.yaml"`,
}

// makeRun returns a command for "make run" in a copy of project. It compiles nothing, and runs program as the controller.
func makeRun(f *e2e.Fixture, project, program, args string) *exec.Cmd {
	return shellCommand(f, fmt.Sprintf(`set -- %q
		mkdir "$1/hack" "$1/bin"
		%s
		cd "$1"
		printf '#!/bin/sh\nexec %s "$@"\n' >bin/controller
		printf '#!/bin/sh\n[ "$1" = run ] || exit 0\nshift 2\nexec bin/controller "$@"\n' >bin/go
		chmod +x bin/*
		PATH=$1/bin:$PATH exec make -s -o generate run COMPILE=true ARGS='%s'`, f.TempDir(), runProjects[project], program, args))
}

func TestMakeRunDoesNotLeadBesideAnInstallation(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, e2e.ControlPlaneConfig()))
	expect := func(when, args, want string) {
		t.Helper()
		for project := range runProjects {
			out, err := makeRun(f, project, "echo started", args).CombinedOutput()
			wantRefusal := strings.HasPrefix(want, "error: ")
			got := string(out)
			if !strings.Contains(got, want) || (err != nil) != wantRefusal || strings.Contains(got, "started") == wantRefusal {
				t.Errorf("%s, %s: got the error %v and the output %q, want %q", project, when, err, got, want)
			}
		}
	}
	runScript(f, "kubectl create deployment unrelated --image=web")
	// An operator is often named like the application that it runs.
	runScript(f, `for namespace in default kube-public; do
		kubectl create deployment app --image=web --namespace=$namespace
		kubectl patch deployment app --namespace=$namespace --patch='{"spec": {"template": {"metadata": {"labels":
			{"app.kubernetes.io/name": "steadwatch", "app.kubernetes.io/part-of": "steadwatch"}}}}}'
	done`)
	expect("without an installation", "-v=2", "started")

	runScript(f, "kubectl apply --server-side -f manifests/crd")
	f.Install("manifests/namespaced, manifests/shard", "")
	expect("before the first pod has started", "--shard=blue", "--leader-election-namespace=steadwatch-system --shard=blue")

	f.RunInstalled("steadwatch", e2e.LongLeaseFlag)
	f.UseNamespace("steadwatch-system")
	f.WaitForNewLeader("")
	for project := range runProjects {
		health, metrics := e2e.FreeAddress(t), e2e.FreeAddress(t)
		run := makeRun(f, project, e2e.ControllerBinary(t),
			"--debug-bind-address=0 --health-probe-bind-address="+health+" --metrics-bind-address="+metrics)
		run.Stderr, run.SysProcAttr = t.Output(), &syscall.SysProcAttr{Setpgid: true}
		f.Must(run.Start())
		t.Cleanup(func() {
			f.Must(syscall.Kill(-run.Process.Pid, syscall.SIGTERM))
			_ = run.Wait() // make reports the signal as an error
		})
		f.WaitForProbe("http://" + health + "/readyz")
		f.Check(project+": the local process", e2e.Contains(e2e.HTTPGet("http://"+metrics+"/metrics"),
			`leader_election_master_status{name="steadwatch"} 0`))
	}

	// The namespaced installation may not list Deployments in all namespaces.
	limited := "--kubeconfig " + f.KubeconfigOf(f.InstalledCredentials("steadwatch"))
	expect("if the search is forbidden", limited, "error: cannot find out whether a controller is installed")
	expect("with the way out", limited+" --leader-election-namespace=chosen", "--leader-election-namespace=chosen")

	runScript(f, "helm template steadwatch manifests/chart --namespace=team-a --show-only=templates/deployment.yaml | kubectl apply -f -")
	expect("beside two installations", "", "error: controllers are installed with Leases in the namespaces steadwatch-system and team-a")
	runScript(f, "kubectl delete deployments --all --namespace=steadwatch-system")
	expect("with Helm in another namespace", "", "--leader-election-namespace=team-a")

	const addFlag = `kubectl patch deployment steadwatch --namespace=team-a --type=json \
		--patch='[{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "%s"}]'`
	runScript(f, fmt.Sprintf(addFlag, "--leader-election-namespace=leases"))
	expect("with a Lease in another namespace", "", "--leader-election-namespace=leases")
	runScript(f, fmt.Sprintf(addFlag, "--leader-elect=false"))
	expect("beside a controller without an election", "", "error: the flags of the controller in the namespace team-a name no Lease")
}
