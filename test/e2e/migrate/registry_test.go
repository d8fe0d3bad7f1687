package migrate

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/util/workqueue"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

// docs/guides/embed.md quotes this test.
func TestQueueSharesTheMetricsOfControllerRuntime(t *testing.T) {
	existing := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[int]{Name: "existing"})
	defer existing.ShutDown()
	queueMetrics := metrics.NewQueueRecorder("embedded")

	options := queueMetrics.Instrument(controller.Options{})
	options.MetricsProvider = nil // the queue reports to your existing workqueue metrics

	queue := controller.NewQueue("embedded", options)
	defer queue.ShutDown()
	// The collector could not be removed from the global registry again. Gatherers applies the same checks as one registry.
	registry := prometheus.NewRegistry()
	registry.MustRegister(queueMetrics.Collector(queue))
	families, err := prometheus.Gatherers{ctrlmetrics.Registry, registry}.Gather()
	if err != nil {
		t.Fatalf("got the error %v, want a successful scrape", err)
	}
	hasQueue := map[string]bool{}
	for _, family := range families {
		hasQueue[family.GetName()] = strings.Contains(family.String(), `"embedded"`)
	}
	for _, name := range []string{"workqueue_depth", "steadwatch_failing_objects"} {
		if !hasQueue[name] {
			t.Errorf("got no series of %s for the queue, want one", name)
		}
	}
}
