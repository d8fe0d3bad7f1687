package manager

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/klog/v2"
)

// cancelGracePeriod is the last part of Options.ShutdownTimeout, in which canceled reconciles have
// to return.
const cancelGracePeriod = 5 * time.Second

// processState records how far the process has come: started, leading, stopping or aborted. Run advances
// the state in that order, and the other parts wait for it. A standby skips leading. processState also
// counts the controllers and tasks that the shutdown has to wait for, and collects the errors that
// have caused the shutdown. Its methods are safe for concurrent use.
type processState struct {
	hasRun atomic.Bool
	logger klog.Logger // set by beginRun, so it can be read once an informer has started

	started  chan struct{}   // closed when the informers run
	leading  chan struct{}   // closed when this process is the leader
	stopping context.Context // canceled to cancel the tasks and to start no further reconcile
	aborted  context.Context // canceled to cancel the running reconciles

	cancelStopping, cancelAborted context.CancelFunc

	// mu is held while stopping is canceled and while running is incremented. So a controller or a
	// task is either counted before the shutdown begins, or is not started at all.
	mu       sync.Mutex
	running  sync.WaitGroup // counts the controllers and tasks
	failures []error        // guarded by mu
}

func newProcessState() *processState {
	s := &processState{started: make(chan struct{}), leading: make(chan struct{})}
	s.stopping, s.cancelStopping = context.WithCancel(context.Background())
	s.aborted, s.cancelAborted = context.WithCancel(context.Background())
	return s
}

// beginRun records that Run was called, and stores its logger. It fails if Run was called before.
func (s *processState) beginRun(logger klog.Logger) error {
	if s.hasRun.Swap(true) {
		return errors.New("a manager runs only once: create another")
	}
	s.logger = logger
	return nil
}

// markStarted lets the controllers wait for their caches. It must be called only once.
func (s *processState) markStarted() { close(s.started) }

// markLeading lets the controllers and tasks start. It must be called only once.
func (s *processState) markLeading() { close(s.leading) }

// beginShutdown cancels the tasks, and keeps the controllers from starting further reconciles.
func (s *processState) beginShutdown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancelStopping()
}

// fail begins the shutdown, and records err for Run to return.
func (s *processState) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, err)
	s.cancelStopping()
}

// abort begins the shutdown if necessary, and then cancels the reconciles that are still running.
func (s *processState) abort() {
	s.beginShutdown()
	s.cancelAborted()
}

// joinFailures returns the errors that were passed to fail, followed by err.
func (s *processState) joinFailures(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(append(s.failures, err)...)
}

// addRunning makes the shutdown wait until done is called. It fails if the shutdown has begun.
func (s *processState) addRunning() (done func(), _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Err() != nil {
		return nil, errStopped
	}
	s.running.Add(1)
	return s.running.Done, nil
}

// runAsLeader calls task in the background once this process is the leader. The context of the task
// is canceled when the shutdown begins, and the shutdown waits for the task. If the task returns an
// error before the shutdown, the process fails with that error.
func (s *processState) runAsLeader(task func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Err() != nil {
		return
	}
	s.running.Go(func() {
		select {
		case <-s.stopping.Done():
		case <-s.leading:
			if err := task(klog.NewContext(s.stopping, s.logger)); err != nil && s.stopping.Err() == nil {
				s.fail(err)
			}
		}
	})
}

// waitForRunning waits until all controllers and tasks have returned. It must not be called before
// the shutdown has begun.
func (s *processState) waitForRunning() { s.running.Wait() }
