package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/internal/pause"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// Controller has the metrics that one controller records while it runs. It is safe for concurrent use.
type Controller struct {
	registry *prometheus.Registry // of its own, so that the series go when the controller does

	reconcileDuration *prometheus.HistogramVec
	queueDuration     *prometheus.HistogramVec
	convergence       *prometheus.HistogramVec // a vector without labels, so that it has no series before its first value
}

// NewController returns the metrics of a controller, with its name in the label controller.
func NewController(name string) *Controller {
	registry := prometheus.NewRegistry()
	factory, labels := promauto.With(registry), prometheus.Labels{"controller": name}
	return &Controller{
		registry: registry,
		reconcileDuration: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:        "steadwatch_reconcile_duration_seconds",
			Help:        "How long reconciles took, by result.",
			ConstLabels: labels,
		}, []string{"result"}),
		queueDuration: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:        "steadwatch_queue_duration_seconds",
			Help:        "How long keys waited for a worker, by priority.",
			ConstLabels: labels,
			Buckets:     []float64{.001, .01, .1, .5, 1, 5, 15, 60, 300, 900, 3600},
		}, []string{"priority"}),
		convergence: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:        "steadwatch_convergence_seconds",
			Help:        "How long it took from a new or changed spec until the object was Ready.",
			ConstLabels: labels,
			Buckets:     []float64{.25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800, 3600},
		}, nil),
	}
}

// Collect sends the current values.
func (c *Controller) Collect(samples chan<- prometheus.Metric) { c.registry.Collect(samples) }

// recordReconcile is called after each reconcile.
func (c *Controller) recordReconcile(outcome controller.Outcome) {
	c.reconcileDuration.WithLabelValues(string(outcome.Result)).Observe(outcome.Duration.Seconds())
	c.queueDuration.WithLabelValues(outcome.Priority.String()).Observe(outcome.QueueDuration.Seconds())
}

// Instrument returns the options of a queue that reports to c. It keeps the MetricsProvider and the OnReconcile of o.
func (c *Controller) Instrument(o controller.Options) controller.Options {
	if o.MetricsProvider == nil {
		o.MetricsProvider = workqueueProvider{promauto.With(c.registry)}
	}
	onReconcile := o.OnReconcile
	o.OnReconcile = func(outcome controller.Outcome) {
		c.recordReconcile(outcome)
		if onReconcile != nil {
			onReconcile(outcome)
		}
	}
	return o
}

// ConvergenceHandler returns a handler for the primary informer. It measures the time from when a watch delivers a new spec
// until the object is Ready.
func (c *Controller) ConvergenceHandler() cache.ResourceEventHandler {
	var changedAt sync.Map // from cache.ObjectName to time.Time; the handler is called for several namespaces concurrently
	return cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(o any, isInInitialList bool) {
			if !isInInitialList {
				changedAt.Store(cache.MetaObjectToName(o.(metav1.Object)), time.Now())
			}
		},
		UpdateFunc: func(before, after any) {
			o := after.(metav1.Object)
			key := cache.MetaObjectToName(o)
			if o.GetGeneration() != before.(metav1.Object).GetGeneration() {
				changedAt.Store(key, time.Now())
			}
			if pause.IsPaused(o) || pause.IsPaused(before.(metav1.Object)) {
				changedAt.Delete(key) // a pause says nothing about how fast the controller is
			}
			if since, found := changedAt.Load(key); found && isReady(o) {
				changedAt.Delete(key)
				c.convergence.WithLabelValues().Observe(time.Since(since.(time.Time)).Seconds())
			}
		},
		DeleteFunc: func(o any) {
			if key, err := cache.DeletionHandlingObjectToName(o); err == nil { // what has no name was never stored
				changedAt.Delete(key)
			}
		},
	}
}

func isReady(o metav1.Object) bool {
	ready := meta.FindStatusCondition(status.Conditions(o), "Ready")
	return ready != nil && ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == o.GetGeneration()
}
