package manager

import (
	"bufio"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const (
	watchesRunbook = "docs/runbooks/watches-dead.md"
	isLeaderSeries = `leader_election_master_status{name="steadwatch"} 1`
)

var fastCanary = []string{"--watch-canary-interval=1s", "--watch-canary-fail-after=2s", e2e.LongLeaseFlag}

// restartLeaderWithFrozenWatches runs a leader and a standby, and freezes only the leader's watches. Like a kubelet, it
// terminates the leader when /healthz fails, and starts it again at once. It checks that the standby then leads, and
// returns the terminated process.
func restartLeaderWithFrozenWatches(f *e2e.Fixture) *e2e.Process {
	proxy := f.StartProxy(f.ControlPlane.Config())
	behindProxy := f.KubeconfigOf(proxy.Config())
	leader := f.RunBinary(behindProxy, fastCanary...)
	f.WaitForCanary(leader.MetricsAddress, "")
	standby := f.RunBinary(f.ControlPlane.KubeconfigFile(), fastCanary...)
	f.WaitForProbe("http://" + standby.HealthAddress + "/readyz")
	before := f.Leader()

	proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
	f.WaitForResponse("http://"+leader.HealthAddress+"/healthz", "[-]watches failed")
	f.Must(leader.Terminate())
	f.RunBinary(behindProxy, fastCanary...)

	f.WaitForNewLeader(before)
	f.WaitForResponse("http://"+standby.MetricsAddress+"/metrics", isLeaderSeries)
	f.Check("the log of the restarted leader",
		e2e.Contains(leader.Log(), `"Liveness check failed" err="the canary Lease was written`, `check="watches"`))
	return leader
}

func TestStandbyLeadsAfterARestartThatTheRunbookExplains(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	terminated := restartLeaderWithFrozenWatches(f)

	f.CreatePodOnKubelet("never-restarted", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "previous terminated container not found", http.StatusBadRequest)
	})
	f.CreatePodOnKubelet("restarted", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("previous") == "true" {
			_, _ = io.WriteString(w, terminated.Log()) // the check below fails if the log is lost
		}
	})
	got := e2e.Output(t, pasteFromRunbook(f, e2e.CodeBlock(t, watchesRunbook, "If a pod was restarted", "sh")))
	f.Check("the output", e2e.Contains(string(got),
		"RESTARTS", "[pod/restarted/controller]", "Liveness check failed", "canary Lease", "letting a standby take over"))
}

// When the alert fires, the watches of the current leader have never worked, so its /healthz passes.
func TestRunbookFindsWatchesThatNeverWorked(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	proxy := f.StartProxy(f.ControlPlane.Config())
	proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
	leader := f.RunBinary(f.KubeconfigOf(proxy.Config()), fastCanary...)
	pod, _, _ := strings.Cut(f.WaitForNewLeader(""), "_")
	f.CreatePodOnKubelet(pod, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, leader.Log()) })

	watch := pasteFromRunbook(f, "exec "+e2e.CodeBlock(t, watchesRunbook, "Check whether a watch works for you", "sh"))
	output, err := watch.StdoutPipe()
	f.Must(err)
	f.Must(watch.Start())
	lines := bufio.NewScanner(output)
	for range 3 { // the heading, the current Lease and its next renewal
		f.Check("whether the watch prints another line", e2e.Equal(lines.Scan(), true))
	}
	f.Must(watch.Process.Signal(syscall.SIGKILL))
	_ = watch.Wait() // the error only reports the signal

	poll.Eventually(t, "the leader's errors", func() error {
		got, _ := pasteFromRunbook(f, e2e.CodeBlock(t, watchesRunbook, "Read the leader's log", "sh")).CombinedOutput()
		return e2e.Contains(string(got), "Watch of the canary Lease has missed a write")
	})

	got := e2e.Output(t, pasteFromRunbook(f, e2e.CodeBlock(t, watchesRunbook, "Delete the leader's pod", "sh")))
	f.Check("the output of the first step", e2e.Contains(string(got), `pod "`+pod+`" deleted`))
}

// pasteFromRunbook returns a shell that runs commands against the fixture's namespace.
func pasteFromRunbook(f *e2e.Fixture, commands string) *exec.Cmd {
	return f.AsAdmin("sh", "-ec", strings.ReplaceAll(commands, "steadwatch-system", f.Namespace))
}
