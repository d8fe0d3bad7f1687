package manager

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/steadwatch/steadwatch/pkg/canary"
	informermetrics "github.com/steadwatch/steadwatch/pkg/informer/metrics"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/election"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// This file only registers the metrics. They are defined in internal/metrics, and its doc.go
// explains how to add a metric.

// registerMetrics registers c and the collectors for the informers, the Go runtime and the process.
// If Options.Shard names a shard, it first wraps registerer to add a "shard" label to all metrics.
// It returns the Registerer that it used.
func registerMetrics(registerer prometheus.Registerer, c collector) prometheus.Registerer {
	if c.options.isNamedShard() {
		registerer = prometheus.WrapRegistererWith(prometheus.Labels{"shard": c.options.Shard}, registerer)
	}
	registerer.MustRegister(
		c,
		informermetrics.NewCollector(c.clusters.monitor),
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return registerer
}

// collector collects the metrics of the process, and of the controllers and clusters that exist at
// the time of a scrape.
type collector struct {
	options     *Options
	election    *election.Election
	canary      *canary.Canary // nil if the canary is disabled
	controllers *controllerSet
	clusters    *clusterSet
}

// Describe sends no descriptors, which makes this an unchecked collector. The set of series is not
// fixed, because controllers and clusters can be added and removed.
func (collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(samples chan<- prometheus.Metric) {
	process := metrics.Process{
		Version:   c.options.Version,
		LeaseName: c.options.leaseName(),
		IsLeader:  c.election.IsLeader(),
		Canary:    c.canary,
	}
	metrics.CollectProcess(samples, process)
	c.clusters.collect(samples)
	c.controllers.collect(samples, process.IsLeader)
}
