package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// serverSet runs the HTTP servers of a Manager, which serve the health probes, the metrics and the
// debug endpoints.
type serverSet struct {
	options *Options
	fail    func(error) // called if a server cannot listen or fails later

	probes  *probes
	metrics prometheus.Gatherer
	debug   http.Handler
}

func (s *serverSet) metricsHandler() http.Handler {
	return promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{})
}

// start starts an HTTP server for each address that is set in the options. The returned function
// closes the servers and waits for them to exit. The handlers log to the logger of ctx.
func (s *serverSet) start(ctx context.Context) (stop func()) {
	metrics := http.NewServeMux()
	metrics.Handle("/metrics", s.metricsHandler())
	servers := slices.DeleteFunc([]*http.Server{
		{Addr: s.options.HealthAddress, Handler: s.probes.handler()},
		{Addr: s.options.MetricsAddress, Handler: metrics},
		{Addr: s.options.DebugAddress, Handler: s.debug},
	}, func(server *http.Server) bool { return server.Addr == "" || server.Addr == "0" })

	var serving sync.WaitGroup
	for _, server := range servers {
		listener, err := net.Listen("tcp", server.Addr)
		if err != nil {
			s.fail(err)
			continue
		}
		server.BaseContext = func(net.Listener) context.Context { return ctx }
		serving.Go(func() { s.serve(server, listener) })
	}
	return func() {
		for _, server := range servers {
			server.Close()
		}
		serving.Wait()
	}
}

func (s *serverSet) serve(server *http.Server, listener net.Listener) {
	server.ReadHeaderTimeout, server.IdleTimeout = 10*time.Second, 90*time.Second
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		s.fail(fmt.Errorf("serve %s: %w", server.Addr, err))
	}
}
