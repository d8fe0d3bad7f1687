// Package metrics exports the status of informers to Prometheus. A manager does that by itself. Without one:
//
//	monitor := &informer.Monitor{} // pass it to each informer as Options.Monitor
//	prometheus.MustRegister(metrics.NewCollector(monitor))
//
// docs/adopt.md lists the metrics, and manifests/monitoring/informers has alerts for them. For another metrics library, read
// Informer.Status of each of Monitor.Informers, as this package does.
package metrics

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// NewCollector returns a collector of the metrics steadwatch_informer_*, for the informers that run at the time of a scrape.
// Their labels are resource, such as deployments.apps, and watched_namespace, which is empty for all namespaces. If both are
// equal for several informers, the later ones get a number: services, services#2.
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
	desc      *prometheus.Desc
	valueType prometheus.ValueType
	value     func(informer.Status) float64
}

func (c *collector) gauge(name, help string, value func(informer.Status) float64) {
	c.metrics = append(c.metrics, metric{newDesc(name, help), prometheus.GaugeValue, value})
}

func (c *collector) counter(name, help string, value func(informer.Status) float64) {
	c.metrics = append(c.metrics, metric{newDesc(name, help), prometheus.CounterValue, value})
}

func newDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("steadwatch_informer_"+name, help, []string{"resource", "watched_namespace"}, nil)
}

func (c *collector) Describe(descs chan<- *prometheus.Desc) {
	for _, m := range c.metrics {
		descs <- m.desc
	}
}

func (c *collector) Collect(samples chan<- prometheus.Metric) {
	type labels struct{ resource, namespace string }
	seen := map[labels]int{}
	for _, i := range c.monitor.Informers() {
		status := i.Status()
		l := labels{status.Resource, status.Namespace}
		seen[l]++
		if n := seen[l]; n > 1 {
			l.resource = fmt.Sprintf("%s#%d", l.resource, n)
		}
		for _, m := range c.metrics {
			samples <- prometheus.MustNewConstMetric(m.desc, m.valueType, m.value(status), l.resource, l.namespace)
		}
	}
}
