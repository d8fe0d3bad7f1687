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

	"github.com/steadwatch/steadwatch/pkg/canary"
)

// AddHealthzCheck adds a check to /healthz. It should fail only if a restart would help.
func (m *Manager) AddHealthzCheck(name string, check func() error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.liveness = append(m.liveness, canary.Check{Name: name, Check: check})
}

// AddReadyzCheck adds a check to /readyz. It runs on standbys too.
func (m *Manager) AddReadyzCheck(name string, check func() error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readiness = append(m.readiness, canary.Check{Name: name, Check: check})
}

// HealthHandler serves /healthz and /readyz, for a server of your own.
//
// The process is ready once the controllers that were added before Run have synced their caches for some namespace, and until
// the shutdown begins. No cache and no controller that is added later changes that.
func (m *Manager) HealthHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, r *http.Request) { canary.Healthz(m.livenessChecks()...).ServeHTTP(w, r) })
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) { canary.Healthz(m.readinessChecks()...).ServeHTTP(w, r) })
	return mux
}

func (m *Manager) livenessChecks() []canary.Check {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.liveness)
}

func (m *Manager) readinessChecks() (checks []canary.Check) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.controllers {
		if c.isInitial {
			checks = append(checks, canary.Check{Name: c.queue.Name, Check: c.checkReadiness})
		}
	}
	return append(checks, m.readiness...)
}

func (c *managed) checkReadiness() error {
	if c.hasSynced.Load() {
		return nil
	}
	return c.syncError()
}

// MetricsHandler serves the metrics at any path, for a server of your own, which may add TLS and authentication.
func (m *Manager) MetricsHandler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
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
