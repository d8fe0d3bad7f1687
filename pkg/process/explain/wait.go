package explain

import (
	"fmt"
	"strings"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/process/internal/stall"
)

const (
	// longWait is the wait for a worker from which on an object is never converged, because nothing
	// has checked its status meanwhile. A resync or a batch of events drains much sooner.
	longWait = time.Minute
	// slowReconcile is how long a reconcile must have run before that determines a verdict.
	slowReconcile = 10 * time.Second
)

func hasWaitedLong(e controller.Entry) bool {
	return !e.QueuedAt.IsZero() && time.Since(e.QueuedAt) >= longWait
}

// diagnoseSlowReconcile reports a reconcile that has been running for a while, or a key that waits
// behind such reconciles. The object's status can be out of date in both cases. Otherwise, it
// returns the zero diagnosis.
func (s *controllerState) diagnoseSlowReconcile(e controller.Entry) diagnosis {
	switch {
	case e.State == controller.StateProcessing && time.Since(e.Since) >= slowReconcile:
		return diagnosis{Verdict: progressing, Stage: atWorker, Since: e.Since,
			Why: "its reconcile has been " + e.Describe(), Do: s.slowReconcileAdvice()}
	case e.State == controller.StateQueued && s.hasSlowReconcile():
		return s.diagnoseWait(e)
	}
	return diagnosis{}
}

func (s *controllerState) hasSlowReconcile() bool {
	return len(s.running) > 0 && time.Since(s.running[0].Since) >= slowReconcile
}

func (s *controllerState) slowReconcileAdvice() string {
	_, advice := stall.Worker.Describe()
	return fmt.Sprintf("A reconcile is canceled after %s. %s", s.options.ReconcileTimeout, advice)
}

// diagnoseWait says how long a queued key has waited, why, and how to shorten the wait.
func (s *controllerState) diagnoseWait(e controller.Entry) diagnosis {
	workers, option := pluralize(s.options.Workers, "worker"), "Workers"
	if s.isAtLimit(e.Key.Namespace) {
		workers = fmt.Sprintf("%s (at most %d for its namespace)", workers, s.options.WorkersPerNamespace)
		option = "Workers (and WorkersPerNamespace, if it is set)"
	}
	d := diagnosis{Verdict: progressing, Stage: atQueue, Since: e.QueuedAt, Why: "it " + e.Describe() + ", because ",
		Do: "Give the controller more " + option + ", or give its calls a shorter timeout. " + s.slowReconcileAdvice()}
	mean, hasMean := s.meanReconcile()
	switch {
	case hasMean && !s.hasSlowReconcile():
		d.Why += fmt.Sprintf("the queue holds %s for %s, and a reconcile takes %s on average",
			pluralize(s.queued, "key"), workers, round(mean))
	case len(s.running) > 0:
		d.Why += s.describeHolders(e)
	default:
		d.Why += "no worker is running"
		d.Do = "Check /readyz and the controller's log to see why its workers have not started."
	}
	return d
}

// isAtLimit reports whether a namespace holds all the workers that it may use, although the
// controller has more. Only the default order has such a limit.
func (s *controllerState) isAtLimit(namespace string) bool {
	limit := s.options.WorkersPerNamespace
	return s.options.Order == nil && namespace != "" && len(s.runningIn[namespace]) == limit && limit < s.options.Workers
}

// describeHolders names the reconciles that a queued key is behind. s.running must not be empty.
func (s *controllerState) describeHolders(queued controller.Entry) string {
	if namespace := queued.Key.Namespace; s.isAtLimit(namespace) {
		own := s.runningIn[namespace]
		return fmt.Sprintf("its namespace is at its limit of %s, held by %s", pluralize(len(own), "worker"), describeRunning(own))
	}
	return "the workers are held by " + describeRunning(s.running)
}

// describeRunning lists the keys of the three longest-running reconciles with their durations,
// followed by the number of remaining reconciles. running must be sorted, oldest first.
func describeRunning(running []controller.Entry) string {
	var names []string
	for _, e := range running[:min(len(running), 3)] {
		names = append(names, fmt.Sprintf("%s (%s)", status.Sanitize(e.Key.String()), round(time.Since(e.Since))))
	}
	if more := len(running) - len(names); more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	return strings.Join(names, ", ")
}
