package metrics

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// RequestRecorder records the number and the duration of the API requests to one cluster. It uses
// the same metric names as Kubernetes components. It is a prometheus.Collector, and is safe for
// concurrent use.
type RequestRecorder struct {
	total    *prometheus.CounterVec
	duration *prometheus.HistogramVec
}

// NewRequestRecorder returns a RequestRecorder for the cluster with the given name. Pass "" for the
// process's own cluster.
func NewRequestRecorder(cluster string) *RequestRecorder {
	labels := prometheus.Labels{}
	if cluster != "" {
		// The host label is not enough, because two clusters can have the same host.
		labels["watched_cluster"] = cluster
	}
	return &RequestRecorder{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "rest_client_requests_total", Help: "Requests to the API server, by status code.", ConstLabels: labels,
		}, []string{"code", "method", "host"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "rest_client_request_duration_seconds", Help: "How long requests to the API server took.", ConstLabels: labels,
			// The last bucket is the default timeout of a request.
			Buckets: []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60},
		}, []string{"verb", "host"}),
	}
}

// Describe sends no descriptors, which makes this an unchecked collector. The collector must be
// unchecked because only the series of other clusters have the watched_cluster label.
func (m *RequestRecorder) Describe(chan<- *prometheus.Desc) {}

// Collect sends the current values of the request metrics to samples.
func (m *RequestRecorder) Collect(samples chan<- prometheus.Metric) {
	m.total.Collect(samples)
	m.duration.Collect(samples)
}

// Instrument wraps a transport so that its requests are recorded in m. Pass this method to
// rest.Config.Wrap. client-go's own metrics hooks are not used, because they are global, and
// setting them while any client is running is a data race.
func (m *RequestRecorder) Instrument(next http.RoundTripper) http.RoundTripper {
	return instrumentedTransport{metrics: m, next: next}
}

type instrumentedTransport struct {
	metrics *RequestRecorder
	next    http.RoundTripper
}

func (t instrumentedTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t instrumentedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	start := time.Now()
	response, err := t.next.RoundTrip(r)
	if err != nil && errors.Is(r.Context().Err(), context.Canceled) {
		// Do not count a request that this process canceled, for example by stopping an informer.
		return nil, err
	}
	code := "<error>"
	if err == nil {
		code = strconv.Itoa(response.StatusCode)
	}
	t.metrics.total.WithLabelValues(code, r.Method, r.URL.Host).Inc()
	t.metrics.duration.WithLabelValues(r.Method, r.URL.Host).Observe(time.Since(start).Seconds())
	return response, err
}
