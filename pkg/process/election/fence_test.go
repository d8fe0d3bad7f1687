package election

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// fencedElector is client-go's LeaderElector behind a Fence, as in a program that runs the election itself.
type fencedElector struct {
	*leaderelection.LeaderElector
	t      *testing.T
	config *rest.Config // is behind the fence
	logged func() string
	terms  atomic.Int32 // counts the calls of OnStartedLeading
}

// newFencedElector returns an elector that sends its requests for the Lease to leases.
func newFencedElector(t *testing.T, leases http.RoundTripper) *fencedElector {
	t.Helper()
	fence := NewFence(&resourcelock.LeaseLock{
		Client:     coordinationclient.NewForConfigOrDie(testapi.Config(leases)),
		LeaseMeta:  metav1.ObjectMeta{Namespace: testLease.Namespace, Name: testLease.Name},
		LockConfig: resourcelock.ResourceLockConfig{Identity: "self"},
	}, renewDeadline)
	e := &fencedElector{t: t, config: testapi.Config(testapi.NewServer())}
	e.config.Wrap(fence.RejectNonLeaderWrites)
	var err error
	e.LeaderElector, err = leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock:            fence,
		LeaseDuration:   leaseDuration,
		RenewDeadline:   renewDeadline,
		RetryPeriod:     retryPeriod,
		ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { e.terms.Add(1) },
			OnStoppedLeading: func() {},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func (e *fencedElector) start() *testapi.Process {
	ctx, logged := testapi.WithLog(e.t.Context())
	e.logged = logged
	return testapi.Start(ctx, e.t, func(ctx context.Context) error {
		e.Run(ctx)
		return nil
	})
}

func (e *fencedElector) write(name string) error { return testapi.Write(e.t.Context(), e.config, name) }

func TestFenceAllowsWritesOnlyAfterTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		release := testapi.HoldLease(t, server)
		e := newFencedElector(t, server)
		testapi.CheckError(t, "a write before Run", e.write("first"), notLeader)
		e.start()
		testapi.CheckError(t, "the write of a standby", e.write("second"), notLeader)

		release()
		testapi.Advance(maxAcquireInterval)
		testapi.CheckError(t, "a write after the election", e.write("third"), "")
		testapi.Advance(2 * leaseDuration)
		testapi.CheckError(t, "a write after many renewals", e.write("fourth"), "")
	})
}

func TestFenceRejectsWritesAtTheRenewDeadlineAlthoughTheElectorStillLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, deadline := testapi.NewServer(), time.Now().Add(renewDeadline)
		e := newFencedElector(t, server)
		running := e.start()
		server.Hang(testapi.IsForLeases) // before the first renewal that follows the start

		testapi.Advance(time.Until(deadline) - time.Millisecond)
		testapi.CheckError(t, "a write just before the deadline", e.write("early"), "")
		testapi.Advance(time.Millisecond)
		testapi.CheckError(t, "a write at the deadline", e.write("late"), notLeader)

		testapi.CheckError(t, "Run of the elector", running.Result(), testapi.ErrRunning.Error())
		if !e.IsLeader() {
			t.Error("the elector has noticed the loss, want it to be later than the fence")
		}
	})
}

func TestFenceRejectsWritesBeforeTheReleaseIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		var e *fencedElector
		var latestWriteErr error // of a write just before the latest update of the Lease
		e = newFencedElector(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut {
				latestWriteErr = e.write(string(uuid.NewUUID()))
			}
			return server.RoundTrip(r)
		}))
		running := e.start()
		testapi.Advance(retryPeriod)
		testapi.CheckError(t, "a write during a renewal", latestWriteErr, "")

		running.Cancel()
		<-running.Done

		testapi.CheckError(t, "a write during the release", latestWriteErr, notLeader)
		if got := testapi.LeaseHolder(server); got != "" {
			t.Errorf("got the holder %q, want a released Lease", got)
		}
	})
}

// The API server can store a canceled renewal between the GET and the PUT of the release.
func TestReleaseIsRepeatedAfterAConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		var conflicts atomic.Bool
		running := newFencedElector(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut && conflicts.Swap(false) {
				return testapi.Failure(http.StatusConflict, metav1.StatusReasonConflict)
			}
			return server.RoundTrip(r)
		})).start()

		conflicts.Store(true)
		running.Cancel()
		<-running.Done

		if got := testapi.LeaseHolder(server); got != "" || conflicts.Load() {
			t.Errorf("got the holder %q, want a conflict and then a released Lease", got)
		}
	})
}

func TestFenceKeepsASecondRunFromAcquiringTheLease(t *testing.T) {
	for name, end := range map[string]func(*testapi.Process, *testapi.Server){
		"after a release": func(p *testapi.Process, _ *testapi.Server) { p.Cancel() },
		"after a loss":    func(_ *testapi.Process, server *testapi.Server) { server.Reject(testapi.IsForLeases) },
		"after a failed release": func(p *testapi.Process, server *testapi.Server) {
			var requests atomic.Int32
			server.Reject(func(testapi.Request) bool { return requests.Add(1) > 1 }) // the GET succeeds
			p.Cancel()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := testapi.NewServer()
				e := newFencedElector(t, server)
				first := e.start()
				end(first, server)
				<-first.Done
				server.Reject(nil)
				server.Put(t, "leases", testapi.LeaseHeldBy(""))

				e.start()
				testapi.Advance(2 * leaseDuration)

				if terms, holder := e.terms.Load(), testapi.LeaseHolder(server); terms != 1 || holder != "" {
					t.Errorf("got %d terms and the holder %q, want only the first term and no holder", terms, holder)
				}
				testapi.CheckError(t, "a write", e.write("late"), notLeader)
				if got := e.logged(); !strings.Contains(got, "must exit") {
					t.Errorf("got this log, want it to say that the process must exit:\n%s", got)
				}
			})
		})
	}
}
