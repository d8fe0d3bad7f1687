package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/pflag"
)

// options holds the parsed command line.
type options struct {
	namespace     string
	allNamespaces bool
	format        string
	lease         string // NAMESPACE[/NAME] of the leader's Lease, or "" to search
	kuberc        string
	kubectlFlags  []string // passed on to kubectl
	args          []string // the command and its arguments
}

// These are the flags that "kubectl options" lists, except for --namespace and --kuberc.
var (
	globalValueFlags = []string{
		"as", "as-group", "as-uid", "as-user-extra", "cache-dir", "certificate-authority", "client-certificate", "client-key",
		"cluster", "context", "kubeconfig", "log-flush-frequency", "password", "profile", "profile-output", "proxy-url",
		"request-timeout", "server", "tls-server-name", "token", "user", "username", "v", "vmodule",
	}
	globalBoolFlags  = []string{"disable-compression", "insecure-skip-tls-verify", "match-server-version", "warnings-as-errors"}
	globalShorthands = map[string]string{"server": "s", "v": "v"}
)

// parseFlags parses the command line. It exits the process if a flag is invalid or if --help is
// given.
func parseFlags() options {
	var o options
	flags := pflag.NewFlagSet("kubectl-steadwatch", pflag.ExitOnError)
	flags.StringVarP(&o.namespace, "namespace", "n", "", "the namespace of the objects")
	flags.BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "include objects in all namespaces")
	flags.StringVarP(&o.format, "output", "o", "text", "output format: text or json (one document per object or leader)")
	flags.StringVar(&o.lease, "lease", os.Getenv("STEADWATCH_NAMESPACE"), "NAMESPACE[/NAME] of the leader's Lease")
	flags.StringVar(&o.kuberc, "kuberc", "", "the kuberc file of kubectl, whose defaults for flags are ignored")
	for _, name := range slices.Concat(globalValueFlags, globalBoolFlags) {
		define := flags.FuncP
		if slices.Contains(globalBoolFlags, name) {
			define = flags.BoolFuncP
		}
		define(name, globalShorthands[name], "", func(value string) error {
			o.kubectlFlags = append(o.kubectlFlags, "--"+name+"="+value)
			return nil
		})
		flags.Lookup(name).Hidden = true
	}
	flags.Usage = func() { fmt.Print(usage, flags.FlagUsages()) }
	_ = flags.Parse(os.Args[1:]) // with ExitOnError, it returns no error
	o.args = flags.Args()
	return o
}
