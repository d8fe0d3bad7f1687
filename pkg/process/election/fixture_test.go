package election

import (
	"context"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestMain(m *testing.M) {
	testapi.DisableErrorBackoff()
	os.Exit(m.Run())
}

// These are the default timings of the leader election.
const (
	leaseDuration = 30 * time.Second
	renewDeadline = 25 * time.Second
	retryPeriod   = 2 * time.Second
)

// maxAcquireInterval is the longest time between two attempts of a standby. client-go adds up to 120% of jitter.
const maxAcquireInterval = retryPeriod * 22 / 10

const (
	shutdownTimeout = 30 * time.Second
	notLeader       = "this process is not the leader"
)

var testLease = cache.NewObjectName("system", "test")

// replica is a process that takes part in the election, and runs plain tasks while it leads.
type replica struct {
	*Election
	*testapi.Process
	testapi.Endpoints // serves /healthz

	config *rest.Config // is behind the fence
	tasks  []func(context.Context) error
	hasLed atomic.Bool // set by a task that every replica has
	logged func() string
}

func newReplica(t *testing.T, server http.RoundTripper, o Options) *replica {
	t.Helper()
	r := &replica{config: testapi.Config(server)}
	o.Lease = testLease
	var err error
	if r.Election, err = New(r.config, o); err != nil {
		t.Fatal(err)
	}
	if !o.Disabled {
		r.lockFile.directory = t.TempDir() // as in a pod of its own
	}
	r.config.Wrap(r.RejectNonLeaderWrites)
	r.Endpoints = testapi.Endpoints{T: t, Handler: canary.Healthz(r.LivenessChecks()...)}
	r.tasks = append(r.tasks, func(context.Context) error { r.hasLed.Store(true); return nil })
	return r
}

// start runs the election in the background, with the given additional tasks.
func (r *replica) start(tasks ...func(context.Context) error) {
	var ctx context.Context
	ctx, r.logged = testapi.WithLog(r.T.Context())
	r.Process = testapi.Start(ctx, r.T, func(ctx context.Context) error {
		release := r.Start(ctx)
		defer release()
		return r.Run(ctx, append(r.tasks, tasks...)...)
	})
}

func startReplica(t *testing.T, server http.RoundTripper, o Options, tasks ...func(context.Context) error) *replica {
	t.Helper()
	r := newReplica(t, server, o)
	r.start(tasks...)
	return r
}

// write creates a ConfigMap with a client that is behind the fence.
func (r *replica) write(name string) error { return testapi.Write(r.T.Context(), r.config, name) }

// checkLeads checks whether the replica is the leader and has started its tasks.
func (r *replica) checkLeads(when string, want bool) {
	r.T.Helper()
	if isLeader, hasLed := r.IsLeader(), r.hasLed.Load(); isLeader != want || hasLed != want {
		r.T.Errorf("%s: got IsLeader: %t and a started task: %t, want both %t", when, isLeader, hasLed, want)
	}
}

func (r *replica) failLivenessProbe() {
	r.Handler = canary.Healthz(r.LivenessChecks(canary.Check{Name: "database", Check: func() error { return syscall.ECONNREFUSED }})...)
	r.CheckProbe("with a failing check", "/healthz", "database")
}
