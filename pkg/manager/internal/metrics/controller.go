package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// Recorder holds the metrics that one controller records while it runs. It is safe for concurrent
// use.
type Recorder struct {
	// Each controller uses a separate registry, so that its series disappear when the controller is
	// removed.
	registry *prometheus.Registry

	reconcileDuration *prometheus.HistogramVec
	queueDuration     *prometheus.HistogramVec
	// convergence is a vector without labels, so that it exports no series until the first value is
	// observed.
	convergence *prometheus.HistogramVec
	stalled     *prometheus.GaugeVec
}

// NewRecorder returns the metrics for a controller. name is the value of their "controller"
// label.
func NewRecorder(name string) *Recorder {
	registry := prometheus.NewRegistry()
	factory, labels := promauto.With(registry), prometheus.Labels{"controller": name}
	return &Recorder{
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
			Help:        "How long objects took to become Ready after they were created or their spec changed.",
			ConstLabels: labels,
			Buckets:     []float64{.25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800, 3600},
		}, nil),
		stalled: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name:        "steadwatch_stalled_objects",
			Help:        "Number of objects whose latest change is ignored, by the stage that it has reached. Only the leader reports it.",
			ConstLabels: labels,
		}, []string{"stage"}),
	}
}

// Collect sends the current values of the controller's metrics to samples.
func (r *Recorder) Collect(samples chan<- prometheus.Metric) { r.registry.Collect(samples) }

// SetStalled sets the number of objects whose changes are stuck at the given stage.
func (r *Recorder) SetStalled(stage string, count int) {
	r.stalled.WithLabelValues(stage).Set(float64(count))
}

// recordReconcile records how long a reconcile took and how long its key waited in the queue.
func (r *Recorder) recordReconcile(outcome controller.Outcome) {
	r.reconcileDuration.WithLabelValues(outcome.Label()).Observe(outcome.Duration.Seconds())
	r.queueDuration.WithLabelValues(outcome.Priority.String()).Observe(outcome.QueueDuration.Seconds())
}

// Instrument returns a copy of o that makes a queue record its metrics in r. If o.MetricsProvider
// is set, it is kept. If o.OnReconcile is set, it is still called.
func (r *Recorder) Instrument(o controller.Options) controller.Options {
	if o.MetricsProvider == nil {
		o.MetricsProvider = workqueueProvider{promauto.With(r.registry)}
	}
	onReconcile := o.OnReconcile
	o.OnReconcile = func(outcome controller.Outcome) {
		r.recordReconcile(outcome)
		if onReconcile != nil {
			onReconcile(outcome)
		}
	}
	return o
}

// ConvergenceHandler returns an event handler that measures how long objects take to become Ready.
// The measurement starts when a watch delivers a new object or a changed spec. Add the handler to
// the informer for the kind that the controller reconciles.
func (r *Recorder) ConvergenceHandler(isPausable bool) cache.ResourceEventHandler {
	// changedAt maps a cache.ObjectName to the time.Time of the object's last spec change. It is a
	// sync.Map, because the informers of several namespaces call the handler concurrently.
	var changedAt sync.Map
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
			if isPausable && (apis.IsPaused(o) || apis.IsPaused(before.(metav1.Object))) {
				// Discard the measurement, because the time spent paused does not reflect the speed
				// of the controller.
				changedAt.Delete(key)
			}
			if since, found := changedAt.Load(key); found && isReady(o) {
				changedAt.Delete(key)
				r.convergence.WithLabelValues().Observe(time.Since(since.(time.Time)).Seconds())
			}
		},
		DeleteFunc: func(o any) {
			// The error can be ignored, because an object without a name is never stored in
			// changedAt.
			if key, err := cache.DeletionHandlingObjectToName(o); err == nil {
				changedAt.Delete(key)
			}
		},
	}
}

func isReady(o metav1.Object) bool {
	ready := meta.FindStatusCondition(status.Conditions(o), status.ConditionReady)
	return ready != nil && ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == o.GetGeneration()
}
