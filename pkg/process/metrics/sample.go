package metrics

import "github.com/prometheus/client_golang/prometheus"

// uncheckedCollector is a collector that describes no metrics. A registry then accepts any series
// from it, which is needed if the set of series is not fixed.
type uncheckedCollector func(chan<- prometheus.Metric)

func (uncheckedCollector) Describe(chan<- *prometheus.Desc)           {}
func (c uncheckedCollector) Collect(samples chan<- prometheus.Metric) { c(samples) }

// gauge returns a constant gauge metric for a single scrape. It panics if a label value is not
// valid UTF-8, so the caller must sanitize values that come from users.
func gauge(name, help string, labels prometheus.Labels, value float64) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, value)
}

// counter returns a constant counter metric for a single scrape. It panics if a label value is not
// valid UTF-8.
func counter(name, help string, labels prometheus.Labels, value float64) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.CounterValue, value)
}
