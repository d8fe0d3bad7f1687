package metrics_test

import (
	"fmt"
	"log"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

// This example records the metrics of a Queue and of a second workqueue, and prints their depths.
func ExampleNewQueueRecorder() {
	queueMetrics := metrics.NewQueueRecorder("webapp")
	queue := controller.NewQueue("webapp", queueMetrics.Instrument(controller.Options{}))
	defer queue.ShutDown()
	registry := prometheus.NewRegistry()
	registry.MustRegister(queueMetrics.Collector(queue))

	jobs := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[int]{
		Name: "jobs", MetricsProvider: metrics.NewWorkqueueProvider(registry),
	})
	defer jobs.ShutDown()

	jobs.Add(1)
	jobs.Add(2)
	queue.Add(cache.NewObjectName("prod", "web"))

	families, err := registry.Gather()
	if err != nil {
		log.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "workqueue_depth" {
			for _, m := range family.GetMetric() {
				fmt.Println(m.GetLabel()[0].GetValue(), m.GetGauge().GetValue())
			}
		}
	}
	// Output:
	// jobs 2
	// webapp 1
}
