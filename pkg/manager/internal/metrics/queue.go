package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// CollectQueue reads the current state of a controller's queue, and sends it to samples as metrics.
func CollectQueue(samples chan<- prometheus.Metric, queue *controller.Queue) {
	collectFailing(samples, queue)
	collectWorkerSeconds(samples, queue)
}

func collectFailing(samples chan<- prometheus.Metric, queue *controller.Queue) {
	var failing, retrying int
	var longest time.Duration
	for _, e := range queue.Entries() {
		if e.Last.ConsecutiveFailures > 0 {
			failing++
			longest = max(longest, time.Since(e.Last.FailingSince))
			if e.Last.Loop != nil || e.Last.Type != controller.OutcomeTerminal && e.Last.Type != controller.OutcomeBlocked {
				retrying++
			}
		}
	}
	labels := prometheus.Labels{"controller": queue.Name()}
	samples <- gauge("steadwatch_failing_objects", "Number of objects whose latest reconcile failed.", labels, float64(failing))
	samples <- gauge("steadwatch_retrying_objects", "Number of failing objects whose error is neither terminal, Invalid nor AlreadyExists.",
		labels, float64(retrying))
	samples <- gauge("steadwatch_failing_longest_seconds", "The longest time for which any object has been failing to reconcile.",
		labels, longest.Seconds())
}

// collectWorkerSeconds sends the total time that workers have spent on reconciles, for each
// priority. It reads the time from the queue, which includes running reconciles. A counter that is
// incremented after each reconcile would miss a reconcile that hangs.
func collectWorkerSeconds(samples chan<- prometheus.Metric, queue *controller.Queue) {
	for priority := range queue.Options().Shares {
		labels := prometheus.Labels{"controller": queue.Name(), "priority": priority.String()}
		seconds := queue.WorkerSeconds(priority)
		samples <- counter("steadwatch_worker_seconds_total", "Total time that workers spent on reconciles, by priority.", labels, seconds)
	}
}
