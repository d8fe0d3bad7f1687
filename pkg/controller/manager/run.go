package manager

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"time"

	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
)

// electionHeadStart is how long the informers wait for the first attempt to acquire the Lease. If that succeeds, their
// first lists begin after the election, and need no confirmation.
const electionHeadStart = 250 * time.Millisecond

var errShutdownTimeout = errors.New("reconciles or tasks are still running after --shutdown-timeout")

// Run starts the informers and the endpoints, waits for the Lease, and runs the controllers and tasks. They log to the logger
// of ctx. It can be called once.
//
// When ctx is canceled, or on a signal if Options.HandleSignals is set, it cancels the tasks and starts no further reconcile.
// Running ones may finish, but are canceled shortly before Options.ShutdownTimeout. Once all have returned, Run releases the
// Lease and returns nil. Nothing that it has started outlives it.
//
// It returns all errors if an address is taken, a server or a task fails, the Lease is lost or the shutdown times out. In the
// last two cases reconciles may still be running, although they are canceled and their writes fenced, so exit the process.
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

	// What is started here outlives the last reconcile, and stops in reverse order.
	background := context.WithoutCancel(ctx)
	stopServers := m.servers.start()
	stopEvents := m.events.start(background, m.Config)
	stopElection := m.election.Start(background)
	electedAtOnce := m.isElectedWithin(electionHeadStart)
	m.clusters.start(background)
	m.state.markStarted()

	err := m.lead(electedAtOnce)

	err = errors.Join(err, m.clusters.stop())
	stopEvents()
	stopElection()
	stopServers()
	return m.state.joinFailures(err)
}

// isElectedWithin returns true as soon as this process is elected, or false after the timeout or when the shutdown begins.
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

// lead waits for the Lease, lets the controllers and tasks run until the shutdown begins, and waits for them. If the Lease is
// lost, it cancels them and returns at once.
func (m *Manager) lead(electedAtOnce bool) error {
	defer m.state.abort()
	select {
	case <-m.state.stopping.Done():
		m.state.waitForRunning() // they have not started, and return at once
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

// drain waits for the controllers and tasks during the shutdown, while the Lease is still renewed.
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
		m.election.Abandon() // the next leader has to wait for the expiry, by when this process has exited
		return errShutdownTimeout
	}
}
