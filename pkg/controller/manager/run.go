package manager

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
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
	if m.hasRun.Swap(true) {
		return errors.New("a manager runs only once: create another")
	}
	m.logger = klog.FromContext(ctx)
	m.logger.Info("Starting", "version", m.options.Version, "shard", m.options.Shard)
	if m.options.HandleSignals {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		context.AfterFunc(ctx, stop) // so that a second signal kills the process
	}
	stopWatchingContext := context.AfterFunc(ctx, m.beginShutdown)
	defer stopWatchingContext()

	// What is started here outlives the last reconcile, and stops in reverse order.
	background := context.WithoutCancel(ctx)
	stopServers := m.startServers()
	stopEvents := m.events.start(background, m.Config)
	stopElection := m.election.Start(background)
	electedAtOnce := m.isElectedWithin(electionHeadStart)
	m.startInformers(background)

	err := m.lead(electedAtOnce)

	err = errors.Join(err, m.stopInformers())
	stopEvents()
	stopElection()
	stopServers()
	m.mu.Lock()
	defer m.mu.Unlock()
	return errors.Join(append(m.failures, err)...)
}

// fail begins the shutdown, after which Run returns err.
func (m *Manager) fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failures = append(m.failures, err)
	m.stopping.begin()
}

func (m *Manager) beginShutdown() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopping.begin()
}

// isElectedWithin returns true as soon as this process is elected, or false after the timeout or when the shutdown begins.
func (m *Manager) isElectedWithin(timeout time.Duration) bool {
	select {
	case <-m.election.Elected():
		return true
	case <-m.stopping.Done():
		return false
	case <-time.After(timeout):
		return false
	}
}

// startInformers starts the factories of all clusters.
func (m *Manager) startInformers(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, factory := range m.factories() {
		factory.Start(ctx)
	}
	close(m.started)
}

// stopInformers stops the factories of all clusters, and waits for them.
func (m *Manager) stopInformers() error {
	clusters := m.clusters.list()
	for _, c := range clusters {
		c.stop()
	}
	errs := []error{shutDown(m.factory)}
	for _, c := range clusters {
		<-c.stopped
		errs = append(errs, c.shutdownErr)
	}
	return errors.Join(errs...)
}

// shutDown stops the informers of a factory. The wait for them has a limit: an event handler that hangs must neither keep a
// cluster from being removed, nor the process from releasing the Lease and exiting.
func shutDown(factory *shared.Factory) error {
	ctx, cancel := context.WithTimeout(context.Background(), cancelGracePeriod)
	defer cancel()
	return factory.Shutdown(ctx)
}

// lead waits for the Lease, lets the controllers and tasks run until the shutdown begins, and waits for them. If the Lease is
// lost, it cancels them and returns at once.
func (m *Manager) lead(electedAtOnce bool) error {
	defer m.aborted.begin()
	defer m.beginShutdown()
	select {
	case <-m.stopping.Done():
		m.running.Wait() // they have not started, and return at once
		return nil
	case <-m.election.Elected():
	}

	m.runAsLeader(m.logUnusableCaches)
	if m.canary != nil {
		m.runAsLeader(func(ctx context.Context) error {
			m.canary.Run(ctx)
			return nil
		})
	}
	m.activate(!electedAtOnce)

	select {
	case <-m.election.Lost():
		return election.ErrLeaseLost
	case <-m.stopping.Done():
		return m.drain()
	}
}

// activate has the informers call their event handlers, and lets controllers and tasks start. With confirm, a cache can be used
// only after a consistent read has confirmed it.
func (m *Manager) activate(confirm bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if confirm {
		m.logger.Info("Confirming the caches before they are used")
	}
	for _, factory := range m.factories() {
		if confirm {
			factory.Confirm()
		}
		factory.Activate()
	}
	close(m.leading)
}

// logUnusableCaches names, twice a minute, each cache that has not synced or is not confirmed.
func (m *Manager) logUnusableCaches(ctx context.Context) error {
	return wait.PollUntilContextCancel(ctx, 30*time.Second, false, func(context.Context) (bool, error) {
		for _, i := range m.factory.Monitor().Informers() {
			if err := informer.SyncError(metav1.NamespaceAll, i); err != nil {
				m.logger.Error(err, "Objects wait for a cache", "resource", i.String(), "namespace", i.Namespace(), "cluster", i.Cluster())
			}
		}
		return false, nil
	})
}

// drain waits for the controllers and tasks during the shutdown, while the Lease is still renewed.
func (m *Manager) drain() error {
	ended := make(chan struct{})
	go func() {
		m.running.Wait()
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
