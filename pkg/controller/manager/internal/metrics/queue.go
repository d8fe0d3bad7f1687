package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// CollectQueue sends the metrics that are read from a controller's queue.
func CollectQueue(samples chan<- prometheus.Metric, queue *controller.Queue) {
	collectFailing(samples, queue)
	collectWorkerSeconds(samples, queue)
}

func collectFailing(samples chan<- prometheus.Metric, queue *controller.Queue) {
	var failing int
	var longest time.Duration
	for _, e := range queue.Entries() {
		if e.Last.ConsecutiveFailures > 0 {
			failing++
			longest = max(longest, time.Since(e.Last.FailingSince))
		}
	}
	labels := prometheus.Labels{"controller": queue.Name}
	samples <- gauge("steadwatch_failing_objects", "Objects whose latest reconcile has failed.", labels, float64(failing))
	samples <- gauge("steadwatch_failing_longest_seconds", "How long the oldest of them has been failing.", labels, longest.Seconds())
}

// collectWorkerSeconds asks the queue, because a counter of outcomes would not show a reconcile while it hangs.
func collectWorkerSeconds(samples chan<- prometheus.Metric, queue *controller.Queue) {
	for priority := range queue.Options.Shares {
		labels := prometheus.Labels{"controller": queue.Name, "priority": priority.String()}
		seconds := queue.WorkerSeconds(priority)
		samples <- counter("steadwatch_worker_seconds_total", "How long keys have held workers, by priority.", labels, seconds)
	}
}
