package manager

import (
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager/explain"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
)

// New returns a Manager with the given options. It sends no request and starts no goroutine. It
// returns an error only if the options or the kubeconfig are invalid.
func New(options *Options) (*Manager, error) {
	// All parts of the Manager share this copy of the options, and do not modify it.
	o := options.withDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	config, err := o.loadConfig()
	if err != nil {
		return nil, err
	}
	if err := useOwnTransport(config); err != nil {
		return nil, err
	}
	m := &Manager{options: o, state: newProcessState(), events: &eventSender{}}

	// The election gets its client before newFactory wraps config, because a standby must be able
	// to write the Lease.
	requests := metrics.NewRequests("")
	if m.election, err = newElection(config, o, requests); err != nil {
		return nil, err
	}
	monitor := &informer.Monitor{}
	factory := newFactory(config, o, m.election, requests, shared.FactoryOptions{Namespaces: o.Namespaces, Monitor: monitor})
	m.Config = factory.ClientConfig()
	if !o.DisableCanary {
		if m.canary, err = newCanary(config, o, factory); err != nil {
			return nil, err
		}
	}
	debug, err := explain.NewHandler(m.Config, m.election.Elector(), monitor)
	if err != nil {
		return nil, err
	}

	m.controllers = &controllerSet{
		options:  o,
		state:    m.state,
		election: m.election,
		factory:  factory,
		debug:    debug,
		events:   m.NewRecorder(runtime.NewScheme()),
	}
	m.clusters = &clusterSet{
		options:            o,
		state:              m.state,
		election:           m.election,
		waitForControllers: m.controllers.waitForStoppingControllers,
		ownFactory:         factory,
		monitor:            monitor,
		ownRequests:        requests,
	}
	metricsRegistry := prometheus.NewRegistry()
	m.Metrics = registerMetrics(metricsRegistry, collector{
		options:     o,
		election:    m.election,
		canary:      m.canary,
		controllers: m.controllers,
		clusters:    m.clusters,
	})
	m.servers = &serverSet{
		options: o,
		fail:    m.state.fail,
		probes:  &probes{controllerChecks: m.controllers.readinessChecks},
		metrics: metricsRegistry,
		debug:   debug,
	}
	m.addBuiltInChecks()
	return m, nil
}
