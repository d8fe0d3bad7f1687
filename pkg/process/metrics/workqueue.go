package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"k8s.io/client-go/util/workqueue"
)

// NewWorkqueueProvider returns a provider that registers the workqueue_* metrics of client-go's
// workqueues in registerer, with the same names that Kubernetes components use. Use it for a
// workqueue with your own type of keys. Each queue needs its own name, or its constructor panics.
func NewWorkqueueProvider(registerer prometheus.Registerer) workqueue.MetricsProvider {
	return workqueueProvider{promauto.With(registerer)}
}

type workqueueProvider struct{ factory promauto.Factory }

func (p workqueueProvider) NewDepthMetric(queue string) workqueue.GaugeMetric {
	return p.gauge(queue, "workqueue_depth", "Number of keys that are waiting for a worker.")
}

func (p workqueueProvider) NewAddsMetric(queue string) workqueue.CounterMetric {
	return p.counter(queue, "workqueue_adds_total", "Number of keys that were added to the queue.")
}

func (p workqueueProvider) NewLatencyMetric(queue string) workqueue.HistogramMetric {
	return p.histogram(queue, "workqueue_queue_duration_seconds", "How long keys waited for a worker.")
}

func (p workqueueProvider) NewWorkDurationMetric(queue string) workqueue.HistogramMetric {
	return p.histogram(queue, "workqueue_work_duration_seconds", "How long it took to process a key.")
}

func (p workqueueProvider) NewUnfinishedWorkSecondsMetric(queue string) workqueue.SettableGaugeMetric {
	return p.gauge(queue, "workqueue_unfinished_work_seconds", "Total time that the running reconciles have taken so far.")
}

func (p workqueueProvider) NewLongestRunningProcessorSecondsMetric(queue string) workqueue.SettableGaugeMetric {
	return p.gauge(queue, "workqueue_longest_running_processor_seconds", "How long the oldest running reconcile has been running.")
}

func (p workqueueProvider) NewRetriesMetric(queue string) workqueue.CounterMetric {
	return p.counter(queue, "workqueue_retries_total", "Number of keys that were requeued with a delay.")
}

func (p workqueueProvider) gauge(queue, name, help string) prometheus.Gauge {
	return p.factory.NewGauge(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"name": queue}})
}

func (p workqueueProvider) counter(queue, name, help string) prometheus.Counter {
	return p.factory.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"name": queue}})
}

func (p workqueueProvider) histogram(queue, name, help string) prometheus.Histogram {
	return p.factory.NewHistogram(prometheus.HistogramOpts{
		Name: name, Help: help, ConstLabels: prometheus.Labels{"name": queue}, Buckets: prometheus.ExponentialBuckets(1e-6, 10, 10),
	})
}
