//go:build linux

package manager

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The processes of these tests share /dev/shm and a host name, as a container does with its successor.

// endlessLease does not expire during a test, so only the proof of a leader's death can end its term.
const endlessLease = "--leader-elect-lease-duration=1h"

func runReplica(f *e2e.Fixture) *e2e.Process {
	return f.RunBinary(f.ControlPlane.KubeconfigFile(), endlessLease)
}

// waitForElector waits until p has looked for a dead leader, and takes part in the election.
func waitForElector(f *e2e.Fixture, p *e2e.Process) {
	f.Helper()
	poll.Eventually(f, "the elector", func() error { return e2e.Contains(p.Log(), "Attempting to acquire leader lease") })
}

func waitForEndOfTerm(f *e2e.Fixture, leader string) {
	f.Helper()
	poll.Eventually(f, "the end of the term of "+leader, func() error { return e2e.Equal(f.Leader() == leader, false) })
}

// term describes the current term. It changes even if a leader acquires its freed Lease again.
func term(f *e2e.Fixture) string {
	lease, err := f.Kube.CoordinationV1().Leases(f.Namespace).Get(f.Context(), "steadwatch", metav1.GetOptions{})
	f.Must(err)
	return fmt.Sprint(*lease.Spec.HolderIdentity, " since ", lease.Spec.AcquireTime)
}

func countLockFiles(f *e2e.Fixture, identity string) int {
	files, err := filepath.Glob("/dev/shm/steadwatch-lease-*-" + identity[strings.LastIndex(identity, "_")+1:])
	f.Must(err)
	return len(files)
}

func TestStandbyLeadsOnceAKilledLeaderHasRestarted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	leader := runReplica(f)
	killed := f.WaitForNewLeader("")
	standby := runReplica(f)
	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
	f.WaitForProbe("http://" + standby.HealthAddress + "/readyz")

	leader.KillAndWait()
	f.PatchApp(`{"image": "web:2"}`)
	restart := time.Now()
	restarted := runReplica(f)

	waitForEndOfTerm(f, killed)
	f.Must(restarted.Signal(syscall.SIGSTOP)) // on a busy machine, the standby might need more than the 6 seconds
	next := f.WaitForNewLeader(killed)
	t.Logf("a standby leads %s after the restart", e2e.Seconds(time.Since(restart)))
	f.WaitForResponse("http://"+standby.MetricsAddress+"/metrics", isLeaderSeries)
	f.WaitForDeployment("changed by the standby", e2e.HasImage("web:2"))
	f.Must(restarted.Signal(syscall.SIGCONT))
	f.WaitForProbe("http://" + restarted.HealthAddress + "/readyz")

	f.Check("terminate the restarted process", restarted.Terminate())
	f.Check("the lock files of the leader", e2e.Equal(countLockFiles(f, next), 1))
	f.Check("terminate the leader", standby.Terminate())
	f.Check("the lock files after a release", e2e.Equal(countLockFiles(f, next), 0))
}

func TestLiveLeaderKeepsItsLeaseBesideOtherProcesses(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	leader := runReplica(f)
	f.WaitForNewLeader("")
	want := term(f)

	standby := runReplica(f)
	waitForElector(f, standby)
	f.Check("the term beside a second process", e2e.Equal(term(f), want))

	// The next process finds the file of a dead process, which does not hold the Lease.
	f.Must(leader.Signal(syscall.SIGSTOP))
	standby.KillAndWait()
	waitForElector(f, runReplica(f))
	f.Check("the term of a frozen leader", e2e.Equal(term(f), want))

	f.Must(leader.Signal(syscall.SIGCONT))
	f.CreateApp()
	f.WaitForDeployment("created by the resumed leader", e2e.HasImage("web:1"))
	f.Check("the term of the resumed leader", e2e.Equal(term(f), want))
}

func TestSingleReplicaLeadsAgainInACrashLoop(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	p := runReplica(f)
	leader := f.WaitForNewLeader("")
	for _, crashesWhileWaiting := range []bool{true, false} {
		killed := leader
		p.KillAndWait()
		p = runReplica(f)
		waitForEndOfTerm(f, killed)
		if crashesWhileWaiting {
			p.KillAndWait()
			p = runReplica(f)
		}
		leader = f.WaitForNewLeader(killed)
		f.Check("the lock files of the killed leader", e2e.Equal(countLockFiles(f, killed), 0))
	}
	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
}

func TestLeaderWithoutALockFileLeadsAndItsLeaseHasToExpire(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	// With this limit, every write to a file fails, as it does in a full /dev/shm.
	limited := filepath.Join(t.TempDir(), "controller")
	f.Must(os.WriteFile(limited, fmt.Appendf(nil, "ulimit -f 0\nexec %q \"$@\"\n", e2e.ControllerBinary(t)), 0o600))
	leader := e2e.StartProgram(t, "sh", nil, limited, endlessLease, "--kubeconfig="+f.ControlPlane.KubeconfigFile(),
		"--namespaces="+f.Namespace, "--leader-election-namespace="+f.Namespace,
		"--health-probe-bind-address=0", "--metrics-bind-address=0", "--debug-bind-address=0")
	f.Check("the lock files of the leader", e2e.Equal(countLockFiles(f, f.WaitForNewLeader("")), 0))
	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
	want := term(f)

	leader.KillAndWait()
	waitForElector(f, runReplica(f))

	f.Check("the term after the restart", e2e.Equal(term(f), want))
}
