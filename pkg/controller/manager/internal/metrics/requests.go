package metrics

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Requests counts and times the requests to one cluster, under the names that Kubernetes components use. It is safe for
// concurrent use.
type Requests struct {
	total    *prometheus.CounterVec
	duration *prometheus.HistogramVec
}

// NewRequests returns the metrics for a cluster. The name of the process's own cluster is "".
func NewRequests(cluster string) *Requests {
	labels := prometheus.Labels{}
	if cluster != "" {
		labels["watched_cluster"] = cluster // two may have the same host
	}
	return &Requests{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "rest_client_requests_total", Help: "Requests to the API server, by status code.", ConstLabels: labels,
		}, []string{"code", "method", "host"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "rest_client_request_duration_seconds", Help: "How long requests to the API server took.", ConstLabels: labels,
		}, []string{"verb", "host"}),
	}
}

// Collect sends the current values.
func (m *Requests) Collect(samples chan<- prometheus.Metric) {
	m.total.Collect(samples)
	m.duration.Collect(samples)
}

// Instrument is for rest.Config.Wrap. client-go's own hooks for this are global, and racy to set while any client runs.
func (m *Requests) Instrument(next http.RoundTripper) http.RoundTripper {
	return instrumentedTransport{metrics: m, next: next}
}

type instrumentedTransport struct {
	metrics *Requests
	next    http.RoundTripper
}

func (t instrumentedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	start := time.Now()
	response, err := t.next.RoundTrip(r)
	if err != nil && errors.Is(r.Context().Err(), context.Canceled) {
		return nil, err // not counted: this process has ended it, for example by stopping an informer
	}
	code := "<error>"
	if err == nil {
		code = strconv.Itoa(response.StatusCode)
	}
	t.metrics.total.WithLabelValues(code, r.Method, r.URL.Host).Inc()
	t.metrics.duration.WithLabelValues(r.Method, r.URL.Host).Observe(time.Since(start).Seconds())
	return response, err
}
