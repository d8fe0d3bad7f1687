package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	maxConcurrentScrapes = 5
	// scrapeTimeout keeps a client that never reads its response from blocking other scrapes for
	// good. It is longer than the default timeout of Prometheus, which is 10 seconds.
	scrapeTimeout = 30 * time.Second
)

// NewHandler returns a handler that serves the metrics of gatherer at any path. Each scrape holds
// all metrics in memory, so the handler serves at most 5 scrapes at once, and responds to further
// requests with status 503. It ends a scrape whose response has not been read after 30 seconds.
func NewHandler(gatherer prometheus.Gatherer) http.Handler {
	handler := promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{MaxRequestsInFlight: maxConcurrentScrapes})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// This fails only if w has no connection, as in a unit test.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(scrapeTimeout))
		handler.ServeHTTP(w, r)
	})
}
