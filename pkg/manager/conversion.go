package manager

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os/signal"
	"strings"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/conversion/webhook"
	"github.com/steadwatch/steadwatch/pkg/process"
	"github.com/steadwatch/steadwatch/pkg/process/metrics"
)

// Conversion lets an operator's program run as the conversion webhook of its CRDs, instead of as a
// Manager. It assembles package webhook with the probes and the metrics. It takes part in no
// election and has no informer, so it works while the controllers do not.
type Conversion struct {
	options                *Options
	crds, service, address string
}

// NewConversion registers the flags --conversion-crds, --conversion-service and
// --conversion-bind-address. options must come from [NewOptions]. Call [InitProcess] next.
func NewConversion(options *Options, flags *flag.FlagSet) *Conversion {
	c := &Conversion{options: options}
	flags.StringVar(&c.crds, "conversion-crds", "",
		"comma-separated CRDs whose conversion webhook this process serves, instead of running the controllers")
	flags.StringVar(&c.service, "conversion-service", "", "`NAMESPACE/NAME` of the Service and the Secret of the conversion webhook")
	// The default firewall of a private GKE cluster lets the API server reach only 443 and 10250.
	flags.StringVar(&c.address, "conversion-bind-address", ":10250", "address for the conversion webhook")
	return c
}

// IsRequested reports whether one of the flags --conversion-crds and --conversion-service is set.
func (c *Conversion) IsRequested() bool { return c.crds != "" || c.service != "" }

// Run serves the webhook, the probes and the metrics until ctx is canceled or a signal arrives. It
// then finishes the running conversions, and returns nil. It returns an error if a server fails.
func (c *Conversion) Run(ctx context.Context) error {
	config, err := c.options.LoadConfig()
	if err != nil {
		return err
	}
	namespace, name, _ := strings.Cut(c.service, "/")
	crds := strings.FieldsFunc(c.crds, func(r rune) bool { return r == ',' })
	hook, err := webhook.New(config, types.NamespacedName{Namespace: namespace, Name: name}, crds...)
	if err != nil {
		return fmt.Errorf("--conversion-service and --conversion-crds: %w", err)
	}
	metricsTLS, err := c.options.MetricsTLSConfig()
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	for _, crd := range crds {
		if err := registry.Register(metrics.NewConversionCollector(crd, hook.IsServed)); err != nil {
			return fmt.Errorf("--conversion-crds: %s: %w", crd, err)
		}
	}
	probes := http.NewServeMux()
	probes.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	probes.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := hook.CheckReadiness(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})

	klog.FromContext(ctx).Info("Starting the conversion webhook", "version", c.options.Version, "crds", crds)
	ctx, shutDown := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer shutDown()
	server := hook.NewServer(c.address)
	stopServers := process.Serve(ctx, shutDown, server,
		&http.Server{Addr: c.options.HealthAddress, Handler: probes},
		&http.Server{Addr: c.options.MetricsAddress, Handler: metrics.NewHandler(registry), TLSConfig: metricsTLS})
	hook.Run(ctx)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.options.ShutdownTimeout)
	defer cancel()
	return errors.Join(server.Shutdown(ctx), stopServers())
}
