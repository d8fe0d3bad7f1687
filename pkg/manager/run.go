package manager

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"time"

	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
)

// electionHeadStart is how long Run waits to become the leader before it starts the informers. If
// the process is elected within this time, the informers list after the election. Their caches then
// already contain all writes of the previous leader, and Run does not need to check that they are
// up to date.
const electionHeadStart = 250 * time.Millisecond

var errShutdownTimeout = errors.New("reconciles or tasks are still running after --shutdown-timeout")

// Run starts the informers and the HTTP servers, waits until this process is the leader, and then
// runs the controllers and tasks. They all log to the logger of ctx. Run can be called only once.
//
// The shutdown starts when ctx is canceled, or on a signal if Options.HandleSignals is set. Run
// then cancels the tasks and stops starting reconciles. Running reconciles get time to finish, but
// are canceled shortly before Options.ShutdownTimeout expires. When all reconciles and tasks have
// returned, Run releases the Lease and returns nil. Everything that Run started is stopped by then.
//
// If a liveness check has failed in the minute before, the shutdown is probably a restart by the
// kubelet. A leader then waits for 6 more seconds after it has released the Lease, so that a
// standby becomes the leader instead of the restarted process.
//
// Run returns an error if an address is already in use, a server or a task fails, the Lease is
// lost, or the shutdown times out. It also returns an error if the informers do not stop within 5
// seconds, for example because an event handler hangs. Multiple errors are joined.
//
// After a lost Lease or a shutdown timeout, the caller should exit the process. Reconciles might
// still be running, although their contexts are canceled and their writes are rejected.
func (m *Manager) Run(ctx context.Context) error {
	logger := klog.FromContext(ctx)
	if err := m.state.beginRun(logger); err != nil {
		return err
	}
	logger.Info("Starting", "version", m.options.Version, "shard", m.options.Shard)
	if m.options.HandleSignals {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		context.AfterFunc(ctx, stop) // so that a second signal kills the process
	}
	stopWatchingContext := context.AfterFunc(ctx, m.state.beginShutdown)
	defer stopWatchingContext()
	shutdownStart := make(chan time.Time, 1)
	context.AfterFunc(m.state.stopping, func() { shutdownStart <- time.Now() })

	// The following components must keep running until the last reconcile returns, so they do not
	// stop with ctx. They are stopped explicitly below.
	background := context.WithoutCancel(ctx)
	stopServers := m.servers.start(background)
	stopEvents := m.events.start(background, m.Config)
	stopElection := m.election.Start(background)
	electedAtOnce := m.isElectedWithin(electionHeadStart)
	m.clusters.start(background)
	m.state.markStarted()

	err := m.lead(electedAtOnce)

	err = errors.Join(err, m.clusters.stop())
	stopEvents()
	holdsLease := m.election.Elector() != nil && m.election.IsLeader()
	stopElection()
	stopServers()
	if failure, found := m.servers.probes.recentFailure(<-shutdownStart); found && holdsLease {
		logger.Error(failure.err, "Liveness check failed before the shutdown, letting a standby take over", "check", failure.check)
		time.Sleep(m.election.HandoverTime())
	}
	return m.state.joinFailures(err)
}

// isElectedWithin waits until this process becomes the leader, and then returns true. It returns
// false if the timeout expires or the shutdown starts first.
func (m *Manager) isElectedWithin(timeout time.Duration) bool {
	select {
	case <-m.election.Elected():
		return true
	case <-m.state.stopping.Done():
		return false
	case <-time.After(timeout):
		return false
	}
}

// lead waits until this process is the leader, and then lets the controllers and tasks run. When
// the shutdown starts, lead waits for them to return. If the Lease is lost, lead cancels them and
// returns an error immediately.
//
// electedAtOnce is true if the process became the leader before the informers started. Otherwise
// the caches might be stale, so they are checked against the API server before they are used.
func (m *Manager) lead(electedAtOnce bool) error {
	defer m.state.abort()
	select {
	case <-m.state.stopping.Done():
		// The controllers and tasks are still waiting to start, so they return immediately.
		m.state.waitForRunning()
		return nil
	case <-m.election.Elected():
	}

	m.state.runAsLeader(m.clusters.logUnusableCaches)
	if m.canary != nil {
		m.state.runAsLeader(func(ctx context.Context) error {
			m.canary.Run(ctx)
			return nil
		})
	}
	m.clusters.activate(!electedAtOnce)
	m.state.markLeading()

	select {
	case <-m.election.Lost():
		return election.ErrLeaseLost
	case <-m.state.stopping.Done():
		return m.drain()
	}
}

// drain waits for the controllers and tasks to return during the shutdown. The Lease is still
// renewed in the meantime. drain returns an error if the Lease is lost or Options.ShutdownTimeout
// expires first.
func (m *Manager) drain() error {
	ended := make(chan struct{})
	go func() {
		m.state.waitForRunning()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-m.election.Lost():
		return election.ErrLeaseLost
	case <-time.After(m.options.ShutdownTimeout):
		// Do not release the Lease, because reconciles are still running. The next leader must wait
		// until the Lease expires, which gives this process time to exit.
		m.election.Abandon()
		return errShutdownTimeout
	}
}
