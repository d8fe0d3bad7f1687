package manager

import (
	"net/http"
	"slices"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

// AddHealthzCheck adds a check to /healthz. It should fail only if a restart would help.
func (m *Manager) AddHealthzCheck(name string, check func() error) { m.liveness.add(name, check) }

// AddReadyzCheck adds a check to /readyz. It runs on standbys too.
func (m *Manager) AddReadyzCheck(name string, check func() error) { m.readiness.add(name, check) }

func (m *Manager) addOwnChecks() {
	if elector := m.election.Elector(); elector != nil { // the check fails if this process should have given up the Lease long ago
		m.AddHealthzCheck("leader-election", func() error { return elector.Check(m.options.LeaseDuration) })
	}
	if m.canary != nil {
		m.AddHealthzCheck("watches", m.canary.Check)
	}
	m.AddReadyzCheck("shutdown", m.stopping.Err)
}

// HealthHandler serves /healthz and /readyz, for a server of your own.
//
// The process is ready once the controllers that were added before Run have synced their caches for some namespace, and until
// the shutdown begins. No cache and no controller that is added later changes that.
func (m *Manager) HealthHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, r *http.Request) {
		canary.Healthz(m.liveness.list()...).ServeHTTP(w, r)
	})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		canary.Healthz(append(m.initialControllerChecks(), m.readiness.list()...)...).ServeHTTP(w, r)
	})
	return mux
}

func (m *Manager) initialControllerChecks() []canary.Check {
	var all []canary.Check
	for _, c := range m.controllers.list() {
		if c.isInitial {
			all = append(all, canary.Check{Name: c.name, Check: c.checkReadiness})
		}
	}
	return all
}

// checkReadiness passes for good once the caches have synced.
func (c *managed) checkReadiness() error {
	if c.hasSynced.Load() {
		return nil
	}
	return c.syncError()
}

// checks are the checks of one probe. They are safe for concurrent use.
type checks struct {
	mu  sync.Mutex
	all []canary.Check
}

func (c *checks) add(name string, check func() error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, canary.Check{Name: name, Check: check})
}

func (c *checks) list() []canary.Check {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.all)
}
