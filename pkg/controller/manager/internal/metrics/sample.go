package metrics

import "github.com/prometheus/client_golang/prometheus"

// gauge returns a sample for one scrape. It panics if the value of a label is not UTF-8, so sanitize what a tenant chooses.
func gauge(name, help string, labels prometheus.Labels, value float64) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, value)
}

// counter is like gauge, for a value that only grows.
func counter(name, help string, labels prometheus.Labels, value float64) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.CounterValue, value)
}
