package install

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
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
		export KUBERNETES_SERVICE_HOST=pod.invalid # as in a workspace that runs in a pod
		PATH=$1/bin:$PATH exec make -s -o generate run COMPILE=true ARGS='%s'`, f.TempDir(), runProjects[project], program, args))
}

func TestMakeRunDoesNotLeadBesideAnInstallation(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, e2e.ControlPlaneConfig()))
	const noServers = "--debug-bind-address=0 --health-probe-bind-address=0 --metrics-bind-address=0"
	// run runs "make run" until the process is ready, and checks whether the process leads.
	run := func(project, args string, wantLeaders int) {
		t.Helper()
		health, metrics := e2e.FreeAddress(t), e2e.FreeAddress(t)
		command := makeRun(f, project, e2e.ControllerBinary(t),
			noServers+" --health-probe-bind-address="+health+" --metrics-bind-address="+metrics+" "+args)
		command.Stderr, command.SysProcAttr = t.Output(), &syscall.SysProcAttr{Setpgid: true}
		f.Must(command.Start())
		defer func() {
			f.Must(syscall.Kill(-command.Process.Pid, syscall.SIGTERM))
			_ = command.Wait() // make reports the signal as an error
		}()
		f.WaitForProbe("http://" + health + "/readyz")
		f.WaitForResponse("http://"+metrics+"/metrics", fmt.Sprintf(`leader_election_master_status{name="steadwatch"} %d`, wantLeaders))
	}

	runScript(f, "kubectl apply --server-side -f manifests/crd")
	for project := range runProjects {
		run(project, "", 1)
		runScript(f, "kubectl delete lease steadwatch --namespace=default") // fails unless the process was elected
	}

	f.Install("manifests/base", "")
	f.RunInstalled("steadwatch", e2e.LongLeaseFlag)
	f.UseNamespace("steadwatch-system")
	f.WaitForNewLeader("")
	const flag = "--leader-election-namespace=steadwatch-system"
	for project := range runProjects {
		log, err := os.Create(f.TempDir() + "/log")
		f.Must(err)
		command := makeRun(f, project, e2e.ControllerBinary(t), noServers)
		command.Stderr, command.SysProcAttr = log, &syscall.SysProcAttr{Setpgid: true}
		f.Must(errors.Join(command.Start(), log.Close()))
		t.Cleanup(func() {
			if command.ProcessState == nil {
				f.Must(syscall.Kill(-command.Process.Pid, syscall.SIGKILL))
			}
		})
		poll.Eventually(t, project+" to refuse", func() error { return e2e.Contains(e2e.ReadFile(t, log.Name()), "refusing", flag) })
		if command.Wait() == nil {
			t.Errorf("%s: got no error beside an installation", project)
		}
		run(project, flag, 0)
	}
}

// Without a kubeconfig, a workspace that is a pod reaches its cluster only through the kubelet's variables.
func TestMakeRunKeepsTheInClusterConfig(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	for project := range runProjects {
		command := makeRun(f, project, "printenv", "KUBERNETES_SERVICE_HOST STEADWATCH_LOCAL_RUN")
		command.Env = append(command.Env, "MAKEFLAGS=KUBECTL=true") // the shared control plane keeps its CRDs
		f.Check(project, e2e.Equal(string(e2e.Output(t, command)), "pod.invalid\ntrue\n"))
	}
}
