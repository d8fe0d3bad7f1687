package metrics_test

import (
	"fmt"
	"log"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

// This example records the metrics of a queue, and prints one of them.
func ExampleNewQueueRecorder() {
	queueMetrics := metrics.NewQueueRecorder("webapp")
	queue := controller.NewQueue("webapp", queueMetrics.Instrument(controller.Options{}))
	defer queue.ShutDown()
	registry := prometheus.NewRegistry()
	registry.MustRegister(queueMetrics.Collector(queue))

	queue.Add(cache.NewObjectName("prod", "web"))

	families, err := registry.Gather()
	if err != nil {
		log.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "workqueue_depth" {
			fmt.Println(family.GetName(), family.GetMetric()[0].GetGauge().GetValue())
		}
	}
	// Output: workqueue_depth 1
}
