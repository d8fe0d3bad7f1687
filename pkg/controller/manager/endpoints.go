package manager

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// MetricsHandler serves the metrics at any path, for a server of your own, which may add TLS and authentication.
func (m *Manager) MetricsHandler() http.Handler {
	return promhttp.HandlerFor(m.metrics, promhttp.HandlerOpts{})
}

// DebugHandler serves the live page and /debug/, for a server of your own: see [explain.NewHandler]. It shows every object, and
// has no authentication. Against DNS rebinding it refuses any host name but localhost, so a server that authenticates requests
// sets their Host to that. kubectl steadwatch finds only the server of Options.DebugAddress.
func (m *Manager) DebugHandler() http.Handler { return m.debug }

// startServers serves each address that is set. If one is taken or stops serving, the Manager fails. stop waits for the servers.
func (m *Manager) startServers() (stop func()) {
	metrics := http.NewServeMux()
	metrics.Handle("/metrics", m.MetricsHandler())
	servers := slices.DeleteFunc([]*http.Server{
		{Addr: m.options.HealthAddress, Handler: m.HealthHandler()},
		{Addr: m.options.MetricsAddress, Handler: metrics},
		{Addr: m.options.DebugAddress, Handler: m.DebugHandler()},
	}, func(s *http.Server) bool { return s.Addr == "" })

	var serving sync.WaitGroup
	for _, server := range servers {
		listener, err := net.Listen("tcp", server.Addr)
		if err != nil {
			m.fail(err)
			continue
		}
		serving.Go(func() { m.serve(server, listener) })
	}
	return func() {
		for _, server := range servers {
			server.Close()
		}
		serving.Wait()
	}
}

func (m *Manager) serve(server *http.Server, listener net.Listener) {
	server.ReadHeaderTimeout = 10 * time.Second
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		m.fail(fmt.Errorf("serve %s: %w", server.Addr, err))
	}
}
