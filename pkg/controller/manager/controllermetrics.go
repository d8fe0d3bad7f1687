package manager

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// controllerMetrics are the metrics of one controller, in a registry of their own, so that they go when it does. It is also a
// workqueue.MetricsProvider, whose metrics are named as in Kubernetes components.
type controllerMetrics struct {
	promauto.Factory
	registry                               *prometheus.Registry
	reconciles, queueDuration, convergence *prometheus.HistogramVec
}

func newControllerMetrics(name string) *controllerMetrics {
	registry, labels := prometheus.NewRegistry(), prometheus.Labels{"controller": name}
	m := &controllerMetrics{Factory: promauto.With(registry), registry: registry}
	m.reconciles = m.NewHistogramVec(prometheus.HistogramOpts{
		Name: "steadwatch_reconcile_duration_seconds", Help: "How long reconciles took, by result.", ConstLabels: labels,
	}, []string{"result"})
	m.queueDuration = m.NewHistogramVec(prometheus.HistogramOpts{
		Name: "steadwatch_queue_duration_seconds", Help: "How long keys waited for a worker, by priority.", ConstLabels: labels,
		Buckets: []float64{.001, .01, .1, .5, 1, 5, 15, 60, 300, 900, 3600},
	}, []string{"priority"})
	m.convergence = m.NewHistogramVec(prometheus.HistogramOpts{ // a vector, so that it has no series before its first value
		Name: "steadwatch_convergence_seconds", Help: "How long it took from a new or changed spec until the object was Ready.",
		ConstLabels: labels, Buckets: []float64{.25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800, 3600},
	}, nil)
	return m
}

// instrument returns the options of a queue that reports to m.
func (m *controllerMetrics) instrument(o controller.Options) controller.Options {
	if o.MetricsProvider == nil {
		o.MetricsProvider = m
	}
	onReconcile := o.OnReconcile
	o.OnReconcile = func(outcome controller.Outcome) {
		m.reconciles.WithLabelValues(string(outcome.Result)).Observe(outcome.Duration.Seconds())
		m.queueDuration.WithLabelValues(outcome.Priority.String()).Observe(outcome.QueueDuration.Seconds())
		if onReconcile != nil {
			onReconcile(outcome)
		}
	}
	return o
}

// convergenceHandler measures the time from when a watch delivers a new spec until the object is Ready.
func (m *controllerMetrics) convergenceHandler() cache.ResourceEventHandler {
	var changed sync.Map // from cache.ObjectName to time.Time; the handler is called for several namespaces concurrently
	return cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(o any, initial bool) {
			if !initial {
				changed.Store(cache.MetaObjectToName(o.(metav1.Object)), time.Now())
			}
		},
		UpdateFunc: func(before, after any) {
			o := after.(metav1.Object)
			key := cache.MetaObjectToName(o)
			if o.GetGeneration() != before.(metav1.Object).GetGeneration() {
				changed.Store(key, time.Now())
			}
			if since, found := changed.Load(key); found && isReady(o) {
				changed.Delete(key)
				m.convergence.WithLabelValues().Observe(time.Since(since.(time.Time)).Seconds())
			}
		},
		DeleteFunc: func(o any) {
			if key, err := cache.DeletionHandlingObjectToName(o); err == nil {
				changed.Delete(key)
			}
		},
	}
}

func isReady(o metav1.Object) bool {
	ready := meta.FindStatusCondition(status.Conditions(o), "Ready")
	return ready != nil && ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == o.GetGeneration()
}

func (m *controllerMetrics) NewDepthMetric(queue string) workqueue.GaugeMetric {
	return m.queueGauge(queue, "workqueue_depth", "Keys that wait for a worker.")
}

func (m *controllerMetrics) NewAddsMetric(queue string) workqueue.CounterMetric {
	return m.queueCounter(queue, "workqueue_adds_total", "Keys added.")
}

func (m *controllerMetrics) NewLatencyMetric(queue string) workqueue.HistogramMetric {
	return m.queueHistogram(queue, "workqueue_queue_duration_seconds", "How long keys waited for a worker.")
}

func (m *controllerMetrics) NewWorkDurationMetric(queue string) workqueue.HistogramMetric {
	return m.queueHistogram(queue, "workqueue_work_duration_seconds", "How long workers took for a key.")
}

func (m *controllerMetrics) NewUnfinishedWorkSecondsMetric(queue string) workqueue.SettableGaugeMetric {
	return m.queueGauge(queue, "workqueue_unfinished_work_seconds", "Age of all running reconciles together.")
}

func (m *controllerMetrics) NewLongestRunningProcessorSecondsMetric(queue string) workqueue.SettableGaugeMetric {
	return m.queueGauge(queue, "workqueue_longest_running_processor_seconds", "Age of the oldest running reconcile.")
}

func (m *controllerMetrics) NewRetriesMetric(queue string) workqueue.CounterMetric {
	return m.queueCounter(queue, "workqueue_retries_total", "Keys requeued with a delay.")
}

func (m *controllerMetrics) queueGauge(queue, name, help string) prometheus.Gauge {
	return m.NewGauge(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"name": queue}})
}

func (m *controllerMetrics) queueCounter(queue, name, help string) prometheus.Counter {
	return m.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"name": queue}})
}

func (m *controllerMetrics) queueHistogram(queue, name, help string) prometheus.Histogram {
	return m.NewHistogram(prometheus.HistogramOpts{
		Name: name, Help: help, ConstLabels: prometheus.Labels{"name": queue}, Buckets: prometheus.ExponentialBuckets(1e-6, 10, 10),
	})
}
