package manager

import (
	"net/http"
	"slices"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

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

// probes holds the checks of /healthz and /readyz. The built-in checks are added in checks.go.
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
