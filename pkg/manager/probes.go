package manager

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

// recentFailureAge is how long a failed liveness check counts as the likely cause of a shutdown. It
// is longer than the time between two probes, which is 10 seconds by default.
const recentFailureAge = time.Minute

// probes holds the checks of /healthz and /readyz. The built-in checks are added in manager.go. Its
// methods are safe for concurrent use.
type probes struct {
	// controllerChecks returns additional readiness checks for the controllers that currently
	// exist.
	controllerChecks func() []canary.Check

	mu                  sync.Mutex
	liveness, readiness []canary.Check
	// healthz serves the liveness checks. It is kept between requests, because it remembers which
	// failures it has logged.
	healthz       http.Handler
	latestFailure livenessFailure
}

// livenessFailure describes a failed run of a liveness check.
type livenessFailure struct {
	check string
	err   error
	time  time.Time
}

func (p *probes) addLivenessCheck(name string, check func() error) {
	recordingCheck := func() error {
		err := check()
		if err != nil {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.latestFailure = livenessFailure{check: name, err: err, time: time.Now()}
		}
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.liveness = append(p.liveness, canary.Check{Name: name, Check: recordingCheck})
	p.healthz = canary.Healthz(p.liveness...)
}

func (p *probes) addReadinessCheck(name string, check func() error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readiness = append(p.readiness, canary.Check{Name: name, Check: check})
}

// recentFailure returns the latest failure of a liveness check, unless that failure happened more
// than recentFailureAge before the given start of the shutdown.
func (p *probes) recentFailure(shutdownStart time.Time) (_ livenessFailure, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latestFailure, shutdownStart.Sub(p.latestFailure.time) < recentFailureAge
}

// handler returns a handler that serves /healthz and /readyz. It runs the current checks on each
// request.
func (p *probes) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		healthz := p.healthz
		p.mu.Unlock()
		healthz.ServeHTTP(w, r)
	})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		readiness := p.readiness
		p.mu.Unlock()
		canary.Healthz(slices.Concat(p.controllerChecks(), readiness)...).ServeHTTP(w, r)
	})
	return mux
}
