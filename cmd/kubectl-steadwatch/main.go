// Command kubectl-steadwatch is a kubectl plugin that queries the debug endpoint of any controller that runs on
// pkg/controller/manager. usage.txt shows its use.
//
// It finds the leader by the labels of its Lease (leases.go) and connects to it by port forwarding (leaders.go). It reaches the
// cluster through kubectl (kubectl.go), so authentication, proxies and resource names work exactly as they do there.
package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"
)

//go:embed usage.txt
var usage string

// The exit codes, from best to worst.
const (
	exitOK           = 0
	exitNotConverged = 1
	exitUnknown      = 2 // also for any error
)

// options are what the command line says.
type options struct {
	namespace     string
	allNamespaces bool
	format        string
	lease         string   // NAMESPACE[/NAME], or "" for any
	kubectlFlags  []string // passed on to kubectl
	args          []string // the command and its arguments
}

func main() {
	// Catching SIGPIPE keeps "| head" from leaving a port-forward process behind.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	p := newPlugin(parseFlags())
	exitCode, err := p.run(ctx)
	stop() // also ends the port forwarding
	p.leaders.wait()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		exitCode = exitUnknown
	}
	os.Exit(exitCode)
}

// parseFlags exits for --help and for an invalid flag.
func parseFlags() options {
	var o options
	flags := pflag.NewFlagSet("kubectl-steadwatch", pflag.ExitOnError)
	flags.StringVarP(&o.namespace, "namespace", "n", "", "the namespace of the objects")
	flags.BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "include objects in all namespaces")
	flags.StringVarP(&o.format, "output", "o", "text", "text, or json for one document per object or leader")
	flags.StringVar(&o.lease, "lease", os.Getenv("STEADWATCH_NAMESPACE"), "NAMESPACE[/NAME] of the leader's Lease")
	for _, name := range []string{"kubeconfig", "context", "cluster", "user", "as", "as-group", "as-uid", "request-timeout",
		"server", "token", "certificate-authority", "client-certificate", "client-key", "tls-server-name"} {
		flags.Func(name, "as for kubectl", func(value string) error {
			o.kubectlFlags = append(o.kubectlFlags, "--"+name+"="+value)
			return nil
		})
	}
	flags.Usage = func() { fmt.Print(usage, flags.FlagUsages()) }
	_ = flags.Parse(os.Args[1:]) // with ExitOnError, it returns no error
	o.args = flags.Args()
	return o
}

// plugin has a method for each command, in commands.go.
type plugin struct {
	options
	kubectl *kubectl
	leaders *leaderClient
}

func newPlugin(o options) *plugin {
	k := newKubectl(o.kubectlFlags)
	return &plugin{options: o, kubectl: k, leaders: newLeaderClient(k, o.format)}
}

func (p *plugin) run(ctx context.Context) (exitCode int, err error) {
	switch {
	case p.format != "text" && p.format != "json":
		return exitUnknown, fmt.Errorf("--output=%s: want text or json", p.format)
	case len(p.args) > 1 && p.args[0] == "explain":
		return p.explain(ctx, p.args[1:])
	case len(p.args) == 1 && p.args[0] == "queue":
		return exitOK, p.queue(ctx)
	case len(p.args) == 1 && p.args[0] == "open":
		return exitOK, p.open(ctx)
	}
	return exitUnknown, errors.New("want explain TYPE[/NAME], queue or open: see --help")
}
