package manager

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestProcess(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	kubeconfig := f.ControlPlane.KubeconfigFile()
	a := f.RunBinary(kubeconfig)
	first := f.WaitForNewLeader("")
	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.PatchApp(`{"port": 81}`) // an edit, for steadwatch_convergence_seconds to measure
	f.WaitForCondition("Ready", "False RollingOut")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.CreateRoute("web", "", "web")
	f.WaitForHTTPRoute("created", e2e.Exists)
	f.WaitForProbe("http://" + a.HealthAddress + "/readyz")
	f.Check("/healthz", e2e.Contains(e2e.HTTPGet("http://"+a.HealthAddress+"/healthz?verbose"), "[+]leader-election ok\n[+]watches ok\n"))
	f.WaitForResponse("http://"+a.MetricsAddress+"/metrics",
		`workqueue_adds_total{name="webapp"}`,
		`result="success"`,
		`steadwatch_build_info{`,
		`leader_election_master_status{name="steadwatch"} 1`,
		`steadwatch_informer_objects{resource="webapps.platform.tejo.dev",watched_namespace="`+f.Namespace+`"} 1`,
		`steadwatch_convergence_seconds_count{controller="webapp"}`,
		`rest_client_requests_total{code="200"`,
		`steadwatch_failing_objects{controller="webapp"} 0`,
	)

	// A standby exits on SIGTERM, and a leader also releases the Lease.
	standby := f.RunBinary(kubeconfig)
	f.WaitForProbe("http://" + standby.HealthAddress + "/readyz")
	f.Check("terminate the standby", standby.Terminate())
	f.Check("the leader after the standby has exited", e2e.Equal(f.Leader(), first))
	f.Check("terminate the leader", a.Terminate())
	f.Check("the holder of the Lease after the leader has exited", e2e.Equal(f.Leader(), ""))
	f.RunBinary(kubeconfig)
	f.WaitForNewLeader("")
	f.PatchApp(`{"image": "web:2"}`)
	f.WaitForDeployment("changed by the next one", e2e.HasImage("web:2"))
}

// A leader is suspended until its Lease has expired. When it resumes, it must exit without writing,
// even though it has pending work.
func TestFormerLeaderWritesNothing(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	a := f.RunBinary(f.ControlPlane.KubeconfigFile())
	first := f.WaitForNewLeader("")
	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
	f.Must(a.Signal(syscall.SIGSTOP))
	b := f.RunBinary(f.ControlPlane.KubeconfigFile())
	f.WaitForNewLeader(first)
	f.PatchApp(`{"image": "web:2"}`)
	f.WaitForDeployment("changed by the next leader", e2e.HasImage("web:2"))
	b.KillAndWait() // which leaves the Lease held
	f.PatchApp(`{"image": "web:3"}`)

	f.Must(a.Signal(syscall.SIGCONT))
	if err := a.WaitForExit(); err == nil || !strings.Contains(a.Log(), "leader election lost") {
		t.Errorf("the former leader has exited with %v, want a failure with \"leader election lost\" in its log", err)
	}
	f.WaitForDeployment("as the next leader has left it", e2e.HasImage("web:2"))
}

func TestErrorAtTheStartEndsTheProcess(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	f.Must(err)
	defer taken.Close()
	for flag, want := range map[string]string{
		"--kubeconfig=" + t.TempDir() + "/missing":        "load --kubeconfig",
		"--metrics-bind-address=" + taken.Addr().String(): "address already in use",
	} {
		p := f.RunBinary(f.ControlPlane.KubeconfigFile(), flag)
		f.Check("the exit with "+flag, e2e.Equal(fmt.Sprint(p.WaitForExit()), "exit status 1"))
		f.Check("the log with "+flag, e2e.Contains(p.Log(), "Exiting because of an error", want))
	}
}

func TestBadFlags(t *testing.T) {
	t.Parallel()
	binary := e2e.ControllerBinary(t)
	for argument, want := range map[string]string{
		"--workers=0":             "--workers: want more than 0",
		"--retry-max-delay=-1s":   "--retry-max-delay: want more than 0",
		"--namespaces=a,b/c":      `--namespaces: "b/c" is not the name of a namespace`,
		"--default-gateway=a/b/c": "--default-gateway=a/b/c: want namespace/name",
		"--default-gateway=a/":    "--default-gateway=a/: want namespace/name",
		"--shard=blue-canary":     "--shard=blue-canary: want a name that does not end in -canary",
		"--logging-format=xml":    "--logging-format=xml: want text or json",
		"run":                     `"run" is not a flag`,
		"--watch-canary-fail-after=30s": "--watch-canary-fail-after=30s: want at least twice " +
			"--watch-canary-interval, which is 1m0s",
	} {
		t.Run(argument, func(t *testing.T) {
			var stderr strings.Builder
			command := exec.Command(binary, argument)
			command.Stderr = &stderr
			if err := command.Run(); command.ProcessState.ExitCode() != 2 {
				t.Errorf("got %v, want exit status 2", err)
			}
			if got, want := stderr.String(), "steadwatch: "+want+"\n"; got != want {
				t.Errorf("got the output %q, want %q", got, want)
			}
		})
	}
}
