// Package metrics exports the status of informers to Prometheus. A manager does that by itself. Without one:
//
//	monitor := &informer.Monitor{} // pass it to each informer as Options.Monitor
//	prometheus.MustRegister(metrics.NewCollector(monitor))
//
// docs/migrate.md lists the metrics, and manifests/monitoring/informers has alerts for them. For another metrics library, read
// Informer.Status of each of Monitor.Informers, as this package does.
//
// # Limits
//
// A scrape takes time in proportion to the number of cached objects. The series of an informer, and so its counters, end when it
// stops. Give all informers of a process the same Monitor: if two collectors of a registry have informers for the same
// resource and namespace, every scrape fails.
package metrics

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// NewCollector returns a collector of the metrics steadwatch_informer_*, for the informers that run at the time of a scrape.
// Their labels are resource, such as deployments.apps, and watched_namespace, which is empty for all namespaces. Those of
// another cluster also have watched_cluster. If several informers would have the same labels, the later ones get a number:
// services, services#2.
func NewCollector(monitor *informer.Monitor) prometheus.Collector {
	c := &collector{monitor: monitor}
	c.gauge("objects", "Objects in the cache.",
		func(s informer.Status) float64 { return float64(s.Objects) })
	c.gauge("undecodable_objects", "Objects that fail to decode.",
		func(s informer.Status) float64 { return float64(len(s.Undecodable)) })
	c.gauge("failed_objects", "Objects for which an index function or an event handler has failed.",
		func(s informer.Status) float64 { return float64(len(s.Failed)) })
	c.gauge("stale", "1 if the cache has not synced or may be stale.", isStale)
	c.gauge("last_watch_activity_timestamp_seconds",
		"Time of the latest event, bookmark or regular end of a watch; at first, that of the start.",
		func(s informer.Status) float64 { return float64(s.LastWatchActivity.Unix()) })
	c.counter("silent_watches_total", "Watches that were reopened because they had gone silent.",
		func(s informer.Status) float64 { return float64(s.SilentWatches) })
	c.counter("forced_relists_total", "Relists because the cache was found to be behind, or watches kept failing.",
		func(s informer.Status) float64 { return float64(s.ForcedRelists) })
	return c
}

func isStale(s informer.Status) float64 {
	if s.Error != "" {
		return 1
	}
	return 0
}

type collector struct {
	monitor *informer.Monitor
	metrics []metric
}

type metric struct {
	name, help string
	valueType  prometheus.ValueType
	value      func(informer.Status) float64
}

func (c *collector) gauge(name, help string, value func(informer.Status) float64) {
	c.metrics = append(c.metrics, metric{name, help, prometheus.GaugeValue, value})
}

func (c *collector) counter(name, help string, value func(informer.Status) float64) {
	c.metrics = append(c.metrics, metric{name, help, prometheus.CounterValue, value})
}

// Describe sends nothing, which makes this an unchecked collector: only some series have the label watched_cluster.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

func (c *collector) Collect(samples chan<- prometheus.Metric) {
	type identity struct{ cluster, resource, namespace string }
	seen := map[identity]int{}
	for _, i := range c.monitor.Informers() {
		status := i.Status()
		labels := prometheus.Labels{"resource": status.Resource, "watched_namespace": status.Namespace}
		if status.Cluster != "" {
			labels["watched_cluster"] = status.Cluster
		}
		id := identity{status.Cluster, status.Resource, status.Namespace}
		seen[id]++
		if seen[id] > 1 {
			labels["resource"] = fmt.Sprintf("%s#%d", status.Resource, seen[id])
		}
		for _, m := range c.metrics {
			desc := prometheus.NewDesc("steadwatch_informer_"+m.name, m.help, nil, labels)
			sample, err := prometheus.NewConstMetric(desc, m.valueType, m.value(status))
			if err == nil { // or else a label is not UTF-8, and no such resource or namespace exists
				samples <- sample
			}
		}
	}
}
