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
	"slices"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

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

// metric describes one of the metrics that each informer has.
type metric struct {
	desc, descWithCluster *prometheus.Desc
	isCounter             bool
	value                 func(informer.Status) float64
}

func gauge(name, help string, value func(informer.Status) float64) metric {
	name = "steadwatch_informer_" + name
	return metric{
		desc:            prometheus.NewDesc(name, help, []string{"resource", "watched_namespace"}, nil),
		descWithCluster: prometheus.NewDesc(name, help, []string{"resource", "watched_cluster", "watched_namespace"}, nil),
		value:           value,
	}
}

func counter(name, help string, value func(informer.Status) float64) metric {
	m := gauge(name, help, value)
	m.isCounter = true
	return m
}

var metrics = []metric{
	gauge("objects", "Objects in the cache.", func(s informer.Status) float64 { return float64(s.Objects) }),
	gauge("undecodable_objects", "Objects that fail to decode.", func(s informer.Status) float64 { return float64(len(s.Undecodable)) }),
	gauge("failed_objects", "Objects for which an index function or an event handler has failed.",
		func(s informer.Status) float64 { return float64(len(s.Failed)) }),
	gauge("stale", "1 if the cache has not synced or may be stale.", isStale),
	gauge("first_sync_duration_seconds",
		"Time from the start of the informer until its first list was in the cache. It is 0 until then.",
		func(s informer.Status) float64 { return s.FirstSyncDuration.Seconds() }),
	gauge("lag_seconds", "Lower bound for how late the watch delivers changes. It is 0 while no changes arrive.",
		func(s informer.Status) float64 { return s.Lag.Seconds() }),
	gauge("last_watch_activity_timestamp_seconds",
		"Last time that a watch delivered an event or a bookmark, or ended normally. Initially, the time the informer was created.",
		func(s informer.Status) float64 { return float64(s.LastWatchActivity.Unix()) }),
	counter("silent_watches_total", "Watches that were reopened because they are known to have been silent, and not just quiet.",
		func(s informer.Status) float64 { return float64(s.SilentWatches) }),
	counter("forced_relists_total", "Relists that were forced because the cache was stale or watches kept failing.",
		func(s informer.Status) float64 { return float64(s.ForcedRelists) }),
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
	seen := map[identity]int{}
	for _, i := range c.monitor.Informers() {
		if !i.HasStarted() {
			continue // some operators start their informers only when they become the leader
		}
		status := i.Status()
		id := identity{status.Cluster, status.Resource, status.Namespace}
		if seen[id]++; seen[id] > 1 {
			id.resource = fmt.Sprintf("%s#%d", id.resource, seen[id])
		}
		// A label value that is not valid UTF-8 would fail the whole scrape.
		if !utf8.ValidString(id.cluster + id.resource + id.namespace) {
			continue
		}
		labels := id.labels()
		for _, m := range metrics {
			s := &sample{desc: m.desc, labels: labels, value: m.value(status), isCounter: m.isCounter}
			if id.cluster != "" {
				s.desc = m.descWithCluster
			}
			samples <- s
		}
	}
}

// identity holds the label values of one informer.
type identity struct{ cluster, resource, namespace string }

// labels returns the labels, sorted by name.
func (id identity) labels() []*dto.LabelPair {
	labels := []*dto.LabelPair{{Name: new("resource"), Value: &id.resource}}
	if id.cluster != "" {
		labels = append(labels, &dto.LabelPair{Name: new("watched_cluster"), Value: &id.cluster})
	}
	return slices.Clip(append(labels, &dto.LabelPair{Name: new("watched_namespace"), Value: &id.namespace}))
}

// sample is a prometheus.Metric that shares its labels with the other samples of its informer. A
// scrape holds all samples in memory, and a process can have thousands of informers.
type sample struct {
	desc      *prometheus.Desc
	labels    []*dto.LabelPair
	value     float64
	isCounter bool
}

func (s *sample) Desc() *prometheus.Desc { return s.desc }

func (s *sample) Write(out *dto.Metric) error {
	out.Label = s.labels
	if s.isCounter {
		out.Counter = &dto.Counter{Value: &s.value}
	} else {
		out.Gauge = &dto.Gauge{Value: &s.value}
	}
	return nil
}
