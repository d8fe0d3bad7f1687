package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// Process is a running controller.
type Process struct {
	*os.Process
	// WaitForExit returns the result of exec.Cmd.Wait. It may be called more than once.
	WaitForExit func() error
	// The addresses on which cmd/controller listens, as host:port.
	HealthAddress, MetricsAddress, DebugAddress string

	logFile string
}

// RunBinary starts cmd/controller for the fixture's namespace. It ends with the test.
func (f *Fixture) RunBinary(kubeconfig string, flags ...string) *Process {
	f.Helper()
	return StartProcess(f, ControllerBinary(f), f.Namespace, kubeconfig, f.Env, flags...)
}

// KubeconfigOf writes config to a kubeconfig file for RunBinary, and returns the path of the file.
func (f *Fixture) KubeconfigOf(config *rest.Config) string {
	f.Helper()
	file := filepath.Join(f.TempDir(), "kubeconfig")
	f.Must(f.ControlPlane.WriteKubeconfig(file, config))
	return file
}

// StartProcess is like RunBinary, but runs the given build of cmd/controller and needs no Fixture,
// so that benchmarks can use it.
func StartProcess(t testing.TB, binary, namespace, kubeconfig string, env []string, flags ...string) *Process {
	t.Helper()
	health := FreeAddress(t)
	metrics := FreeAddress(t)
	debug := FreeAddress(t)
	defaults := []string{
		"--kubeconfig=" + kubeconfig,
		"--namespaces=" + namespace,
		"--leader-election-namespace=" + namespace,
		"--default-gateway=gateways/public",
		"--health-probe-bind-address=" + health,
		"--metrics-bind-address=" + metrics,
		"--debug-bind-address=" + debug,
		"-v=2",
	}
	p := StartProgram(t, binary, env, append(defaults, flags...)...)
	p.HealthAddress = health
	p.MetricsAddress = metrics
	p.DebugAddress = debug
	return p
}

// StartProgram starts any controller with exactly the given flags. It ends with the test.
func StartProgram(t testing.TB, binary string, env []string, flags ...string) *Process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	command := exec.Command(binary, flags...)
	// The make targets tune the garbage collector for the control plane. The controller is tested
	// with Go's defaults, unless env overrides them.
	command.Env = slices.Concat(os.Environ(), []string{"GOGC=100", "GOMEMLIMIT="}, env)
	command.Stderr, command.SysProcAttr = log, controlplane.ChildAttributes()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	p := &Process{Process: command.Process, WaitForExit: sync.OnceValue(command.Wait), logFile: log.Name()}
	t.Cleanup(func() {
		p.KillAndWait()
		if t.Failed() {
			t.Logf("the log of process %d ends with:\n%s", p.Pid, p.LogEnd())
		}
	})
	return p
}

func (p *Process) KillAndWait() {
	_ = p.Kill()        // it may have exited already
	_ = p.WaitForExit() // the error only reports the signal
}

// Terminate sends SIGTERM and waits for the exit.
func (p *Process) Terminate() error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return p.WaitForExit()
}

func (p *Process) Log() string {
	all, err := os.ReadFile(p.logFile)
	if err != nil {
		return err.Error()
	}
	return string(all)
}

func (p *Process) LogEnd() string {
	logged := p.Log()
	return logged[max(0, len(logged)-20_000):]
}

// PeakRSSMiB returns the most memory that a running process has used. It works only on Linux.
func (f *Fixture) PeakRSSMiB(p *Process) int {
	f.Helper()
	peak := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindStringSubmatch(ReadFile(f.T, fmt.Sprintf("/proc/%d/status", p.Pid)))
	kib, err := strconv.Atoi(peak[1])
	f.Must(err)
	return kib / 1024
}

func FreeAddress(t testing.TB) string {
	t.Helper()
	port, err := controlplane.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return "127.0.0.1:" + port
}

// WaitForResponse waits until the response from url contains all texts, and returns it.
func (f *Fixture) WaitForResponse(url string, texts ...string) (body string) {
	f.Helper()
	poll.Eventually(f, "the response from "+url, func() error {
		body = HTTPGet(url)
		return Contains(body, texts...)
	})
	return body
}

func (f *Fixture) WaitForProbe(url string) {
	f.Helper()
	poll.Eventually(f, "the probe "+url, func() error { return Equal(HTTPGet(url), "ok") })
}

// HTTPGet returns the body of the response, or the text of the error if the request fails.
func HTTPGet(url string) string {
	r, err := http.Get(url)
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}
