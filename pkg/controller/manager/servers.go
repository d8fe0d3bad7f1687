package manager

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

// serverSet runs the HTTP servers of a Manager, which serve the health probes, the metrics and the
// debug endpoints.
type serverSet struct {
	options *Options
	fail    func(error) // called if a server cannot listen or fails later

	probes  probes
	metrics prometheus.Gatherer
	debug   http.Handler
}

func (s *serverSet) metricsHandler() http.Handler {
	return promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{})
}

// start starts an HTTP server for each address that is set in the options. The returned function
// closes the servers and waits for them to exit.
func (s *serverSet) start() (stop func()) {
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

// checkList holds the checks of one probe. Its methods are safe for concurrent use.
type checkList struct {
	mu  sync.Mutex
	all []canary.Check
}

func (c *checkList) add(name string, check func() error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, canary.Check{Name: name, Check: check})
}

func (c *checkList) list() []canary.Check {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.all)
}

// probes holds the checks of /healthz and /readyz. The built-in checks are added in manager.go.
type probes struct {
	liveness, readiness checkList
	// controllerChecks returns additional readiness checks for the controllers that currently
	// exist.
	controllerChecks func() []canary.Check
}

// handler returns a handler that serves /healthz and /readyz. It runs the current checks on each
// request.
func (p *probes) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, r *http.Request) {
		canary.Healthz(p.liveness.list()...).ServeHTTP(w, r)
	})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		canary.Healthz(append(p.controllerChecks(), p.readiness.list()...)...).ServeHTTP(w, r)
	})
	return mux
}
