// Command kubectl-steadwatch is a kubectl plugin that queries the debug endpoint of any controller that runs on
// pkg/controller/manager. It finds the leader by the labels of its Lease and connects to it by port forwarding.
//
// It reaches the cluster through kubectl, so authentication, proxies and resource names work exactly as they do there.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/pflag"
)

//go:embed usage.txt
var usage string

var (
	namespace     = pflag.StringP("namespace", "n", "", "the namespace of the objects")
	allNamespaces = pflag.BoolP("all-namespaces", "A", false, "include objects in all namespaces")
	format        = pflag.StringP("output", "o", "text", "text, or json for one document per object or leader")
	leaseFlag     = pflag.String("lease", os.Getenv("STEADWATCH_NAMESPACE"), "NAMESPACE[/NAME] of the leader's Lease")
)

// kubectlFlags are passed on to kubectl.
var kubectlFlags = []string{"kubeconfig", "context", "cluster", "user", "as", "as-group", "as-uid", "request-timeout",
	"server", "token", "certificate-authority", "client-certificate", "client-key", "tls-server-name"}

func main() {
	c := &cluster{forwarded: map[string]string{}, discovery: map[string][]byte{}}
	for _, name := range kubectlFlags {
		pflag.Func(name, "as for kubectl", func(value string) error {
			c.flags = append(c.flags, "--"+name+"="+value)
			return nil
		})
	}
	pflag.Usage = func() { fmt.Print(usage, pflag.CommandLine.FlagUsages()) }
	pflag.Parse()

	// Catching SIGPIPE keeps "| head" from leaving a port-forward process behind.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	exitCode, err := run(ctx, c)
	stop()
	c.forwarding.Wait()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		exitCode = 2
	}
	os.Exit(exitCode)
}

func run(ctx context.Context, c *cluster) (exitCode int, err error) {
	switch command := pflag.Arg(0); {
	case *format != "text" && *format != "json":
		return 0, fmt.Errorf("--output=%s: want text or json", *format)
	case command == "explain" && pflag.NArg() > 1:
		return explain(ctx, c, pflag.Args()[1:])
	case command == "queue" && pflag.NArg() == 1:
		return 0, queue(ctx, c)
	case command == "open" && pflag.NArg() == 1:
		return 0, open(ctx, c)
	}
	return 0, errors.New("want explain TYPE[/NAME], queue or open: see --help")
}

// explain explains the objects that "kubectl get" returns for args. The exit code is that of the worst verdict.
func explain(ctx context.Context, c *cluster, args []string) (exitCode int, errs error) {
	objects, err := c.get(ctx, *namespace, *allNamespaces, args...)
	if len(objects) == 0 {
		return 0, cmp.Or(err, errors.New("no objects found: check the namespace (-n, -A)"))
	}
	leases, leasesErr := c.leases(ctx, *leaseFlag)
	for _, o := range objects {
		heading(o, len(objects))
		verdict, err := explainObject(ctx, c, leases, o)
		switch {
		case err != nil:
			errs = errors.Join(errs, fmt.Errorf("%s: %w\nlast reported: %q", o, cmp.Or(leasesErr, err), o.Status.Conditions))
		case verdict == "unknown":
			exitCode = 2
		case verdict != "converged":
			exitCode = max(exitCode, 1)
		}
	}
	return exitCode, errs
}

// explainObject prints the diagnosis of the leader that reconciles the object's resource and shard.
func explainObject(ctx context.Context, c *cluster, leases []object, o object) (verdict string, err error) {
	group, resource, err := c.resourceOf(ctx, o)
	if err != nil {
		return "", err
	}
	byShard := map[string][]object{}
	for _, lease := range leases {
		if labels := lease.Metadata.Labels; labels[cmp.Or(group, "core")+"/"+resource] != "" {
			byShard[labels[shardLabel]] = append(byShard[labels[shardLabel]], lease)
		}
	}
	if leases = byShard[o.Metadata.Labels[shardLabel]]; leases == nil {
		leases = byShard[""] // it may run with --shard=*; otherwise it reports that the object is in another shard
	}
	if leases == nil {
		return "", fmt.Errorf("no leader reconciles %s in this object's shard", resource)
	}
	query := url.Values{"kind": {strings.TrimSuffix(resource+"."+group, ".")}, "key": {o.String()}}
	body, err := c.query(ctx, "explain", query, leases...)
	fmt.Print(body)
	var diagnosis struct{ Verdict string }
	if json.Unmarshal([]byte(body), &diagnosis) != nil {
		diagnosis.Verdict, _, _ = strings.Cut(body, ":") // the text format starts with the verdict
	}
	return diagnosis.Verdict, err
}

// queue prints the workqueues of every leader that is reachable.
func queue(ctx context.Context, c *cluster) error {
	leases, errs := c.leases(ctx, *leaseFlag)
	for _, lease := range leases {
		heading(lease, len(leases))
		body, err := c.query(ctx, "queue", url.Values{"namespace": {*namespace}}, lease)
		fmt.Print(body)
		errs = errors.Join(errs, err)
	}
	return errs
}

// open prints a local URL for the leader's live page, and blocks until the port forwarding ends.
func open(ctx context.Context, c *cluster) error {
	leases, err := c.leases(ctx, *leaseFlag)
	if err != nil {
		return err
	}
	address, err := c.forward(ctx, leases...)
	if err == nil {
		fmt.Printf("http://%s (until Ctrl-C)\n", address)
		c.forwarding.Wait()
	}
	return err
}

// heading names a part of the text output, if there are several.
func heading(o object, parts int) {
	if *format == "text" && parts > 1 {
		fmt.Printf("==> %s <==\n", o)
	}
}
