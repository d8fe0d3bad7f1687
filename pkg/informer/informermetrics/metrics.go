// Package informermetrics exports the status of informers as Prometheus metrics. If you use
// package manager, it registers these metrics for you. Otherwise, register them as follows:
//
//	monitor := &informer.Monitor{} // pass it to each informer as Options.Monitor
//	prometheus.MustRegister(informermetrics.NewCollector(monitor))
//
// docs/guides/migrate.md lists the metrics, and manifests/monitoring/informers contains alerts for
// them. To use a different metrics library, call Monitor.Informers and export the result of
// Informer.Status for each informer.
//
// # Limits
//
//   - The duration of a scrape is proportional to the number of cached objects.
//   - When an informer stops, its time series disappear, including its counters.
//   - If two collectors in one registry report informers for the same resource and namespace, every
//     scrape fails. To avoid this, use the same Monitor for all informers in a process.
package informermetrics

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// NewCollector returns a collector for the steadwatch_informer_* metrics. Each scrape reports the
// informers of monitor that are running at that time. The metrics have the following labels:
//
//   - resource is the name of the resource, such as deployments.apps.
//   - watched_namespace is the informer's namespace. It is empty if the informer watches all
//     namespaces.
//   - watched_cluster is the informer's Options.Cluster. The label is present only if that option
//     is set.
//
// If several informers would have identical labels, a number is appended to the resource label of
// all but the first informer, for example "services" and "services#2".
func NewCollector(monitor *informer.Monitor) prometheus.Collector {
	return &collector{monitor: monitor}
}

func isStale(s informer.Status) float64 {
	if s.Err != nil {
		return 1
	}
	return 0
}

type collector struct {
	monitor *informer.Monitor
}

// Describe sends no descriptors, which makes this an unchecked collector. The collector must be
// unchecked because only some of its series have the watched_cluster label.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

func (c *collector) Collect(samples chan<- prometheus.Metric) {
	type identity struct{ cluster, resource, namespace string }
	seen := map[identity]int{}
	for _, i := range c.monitor.Informers() {
		if !i.HasStarted() {
			continue // some operators start their informers only when they become the leader
		}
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
		collectStatus(samples, status, labels)
	}
}

// collectStatus sends the metrics of one informer.
func collectStatus(samples chan<- prometheus.Metric, s informer.Status, labels prometheus.Labels) {
	const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue
	send := func(valueType prometheus.ValueType, name, help string, value float64) {
		desc := prometheus.NewDesc("steadwatch_informer_"+name, help, nil, labels)
		// An error means that a label value is not valid UTF-8. No resource or namespace can have
		// such a name, so skip the sample.
		if sample, err := prometheus.NewConstMetric(desc, valueType, value); err == nil {
			samples <- sample
		}
	}
	send(gauge, "objects", "Objects in the cache.", float64(s.Objects))
	send(gauge, "undecodable_objects", "Objects that fail to decode.", float64(len(s.Undecodable)))
	send(gauge, "failed_objects", "Objects for which an index function or an event handler has failed.",
		float64(len(s.Failed)))
	send(gauge, "stale", "1 if the cache has not synced or may be stale.", isStale(s))
	send(gauge, "first_sync_duration_seconds",
		"Time from the start of the informer until its first list was in the cache. It is 0 until then.",
		s.FirstSyncDuration.Seconds())
	send(gauge, "lag_seconds", "Lower bound for how late the watch delivers changes. It is 0 while no changes arrive.",
		s.Lag.Seconds())
	send(gauge, "last_watch_activity_timestamp_seconds",
		"Last time that a watch delivered an event or a bookmark, or ended normally. Initially, the time the informer was created.",
		float64(s.LastWatchActivity.Unix()))
	send(counter, "silent_watches_total", "Watches that were reopened because they are known to have been silent, and not just quiet.",
		float64(s.SilentWatches))
	send(counter, "forced_relists_total", "Relists that were forced because the cache was stale or watches kept failing.",
		float64(s.ForcedRelists))
}
