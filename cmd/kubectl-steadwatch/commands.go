package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// explain explains the objects that "kubectl get" returns for args. The exit code is that of the worst verdict.
func (p *plugin) explain(ctx context.Context, args []string) (exitCode int, errs error) {
	objects, err := p.kubectl.get(ctx, p.namespace, p.allNamespaces, args...)
	if err != nil {
		return exitUnknown, err
	}
	if len(objects) == 0 {
		return exitUnknown, errors.New("no objects found: check the namespace (-n, -A)")
	}
	// Without a leader each object fails below. Its status is then all that can be said.
	leases, leasesErr := findLeases(ctx, p.kubectl, p.lease)
	for _, o := range objects {
		p.printHeading(o, len(objects))
		explanation, err := p.explainObject(ctx, leases, o)
		if err != nil {
			if p.format == "text" {
				fmt.Println(describeStatus(o))
			}
			errs = errors.Join(errs, fmt.Errorf("cannot ask the controller about %s: %w", o, cmp.Or(leasesErr, err)))
			continue
		}
		fmt.Print(explanation)
		exitCode = max(exitCode, exitCodeOf(explanation))
	}
	return exitCode, errs
}

// explainObject asks the leader that reconciles the object's resource and shard.
func (p *plugin) explainObject(ctx context.Context, leases []object, o object) (explanation string, err error) {
	group, resource, err := p.kubectl.resourceOf(ctx, o)
	if err != nil {
		return "", err
	}
	lease, err := leaseFor(leases, group, resource, o.Metadata.Labels[shardLabel])
	if err != nil {
		return "", err
	}
	query := url.Values{"kind": {strings.TrimSuffix(resource+"."+group, ".")}, "key": {o.String()}}
	return p.leaders.query(ctx, lease, "explain", query)
}

// describeStatus returns the message of an object's Ready condition, safe for a terminal.
func describeStatus(o object) string {
	n := slices.IndexFunc(o.Status.Conditions, func(c condition) bool { return c.Type == "Ready" })
	if n < 0 {
		return "its status has no Ready condition"
	}
	ready, state := o.Status.Conditions[n], "not Ready"
	if ready.Status == "True" {
		state = "Ready"
	}
	if ready.ObservedGeneration != 0 && ready.ObservedGeneration < o.Metadata.Generation {
		state = "outdated status, before the latest change it was " + state
	}
	return controlCharacters.ReplaceAllString(state+": "+cmp.Or(ready.Message, ready.Reason), "?")
}

// exitCodeOf reads the verdict of an explanation, in either format.
func exitCodeOf(explanation string) int {
	var diagnosis struct{ Verdict string }
	if json.Unmarshal([]byte(explanation), &diagnosis) != nil {
		diagnosis.Verdict, _, _ = strings.Cut(explanation, ":") // the text format starts with the verdict
	}
	switch diagnosis.Verdict {
	case "converged":
		return exitOK
	case "unknown":
		return exitUnknown
	}
	return exitNotConverged
}

// queue prints the workqueues of every leader that is reachable.
func (p *plugin) queue(ctx context.Context) (errs error) {
	leases, err := findLeases(ctx, p.kubectl, p.lease)
	if err != nil {
		return err
	}
	for _, lease := range leases {
		p.printHeading(lease, len(leases))
		body, err := p.leaders.query(ctx, lease, "queue", url.Values{"namespace": {p.namespace}})
		fmt.Print(body)
		errs = errors.Join(errs, err)
	}
	return errs
}

// open prints a local URL for the leader's live page, and blocks until the port forwarding ends.
func (p *plugin) open(ctx context.Context) error {
	leases, err := findLeases(ctx, p.kubectl, p.lease)
	if err != nil {
		return err
	}
	lease, err := onlyLease(leases)
	if err != nil {
		return err
	}
	address, err := p.leaders.forward(ctx, lease)
	if err != nil {
		return err
	}
	fmt.Printf("http://%s (until Ctrl-C)\n", address)
	p.leaders.wait()
	return nil
}

// printHeading names a part of the text output, if there are several.
func (p *plugin) printHeading(o object, parts int) {
	if p.format == "text" && parts > 1 {
		fmt.Printf("==> %s <==\n", o)
	}
}
