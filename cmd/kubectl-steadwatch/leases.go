package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The labels that a manager puts on its leader election Lease, beside GROUP/RESOURCE for each resource that it reconciles.
// They are repeated here, because importing them would link all of client-go.
const (
	managerLabel   = "steadwatch.tejo.dev/manager"
	debugPortLabel = "steadwatch.tejo.dev/debug-port"
	shardLabel     = "steadwatch.tejo.dev/shard"
)

// holderPod returns the name of the pod that holds a Lease, or "".
func (o object) holderPod() string {
	pod, _, _ := strings.Cut(o.Spec.HolderIdentity, "_")
	return pod
}

// findLeases returns the managers' leader election Leases that match NAMESPACE[/NAME] and whose holder runs: at least one, or
// an error. An empty filter matches all.
func findLeases(ctx context.Context, k *kubectl, filter string) ([]object, error) {
	namespace, name, _ := strings.Cut(filter, "/")
	leases, err := k.get(ctx, namespace, filter == "", "leases.coordination.k8s.io", "-l="+managerLabel)
	switch {
	case err != nil && filter == "":
		return findLeases(ctx, k, "steadwatch-system") // for users without cluster-wide access
	case err != nil && strings.Contains(err.Error(), "Forbidden"):
		return nil, fmt.Errorf("you need the permissions to list leases, get pods and create pods/portforward in the controller's "+
			"namespace, %s. Without them, use kubectl describe, which shows the object's status and Events: %w", namespace, err)
	case err != nil:
		return nil, err
	}
	leases = slices.DeleteFunc(leases, func(lease object) bool {
		return name != "" && name != lease.Metadata.Name || !hasHolderPod(ctx, k, lease)
	})
	if len(leases) == 0 {
		return nil, errors.New("no leader found: check that the controller is running, and --lease")
	}
	return leases, nil
}

// hasHolderPod is false if a Lease was released, or if its holder's pod is gone, as after a shard was removed. It does not look at
// the expiry, because this machine's clock may be wrong.
func hasHolderPod(ctx context.Context, k *kubectl, lease object) bool {
	if lease.holderPod() == "" {
		return false
	}
	_, err := k.get(ctx, lease.Metadata.Namespace, false, "pod/"+lease.holderPod())
	return err == nil || !strings.Contains(err.Error(), "(NotFound)") // port forwarding reports any other error
}

// leaseFor returns the Lease of the leader that reconciles a resource in a shard.
func leaseFor(leases []object, group, resource, shard string) (object, error) {
	byShard := map[string][]object{}
	for _, lease := range leases {
		if labels := lease.Metadata.Labels; labels[cmp.Or(group, "core")+"/"+resource] != "" {
			byShard[labels[shardLabel]] = append(byShard[labels[shardLabel]], lease)
		}
	}
	candidates := byShard[shard]
	if len(candidates) == 0 {
		candidates = byShard[""] // it may run with --shard=*; otherwise it reports that the object is in another shard
	}
	if len(candidates) == 0 {
		return object{}, fmt.Errorf("no leader reconciles %s in this object's shard", resource)
	}
	return onlyLease(candidates)
}

// onlyLease never picks one of several candidates: any user who can create a Lease in some namespace can claim to be a leader.
// There must be at least one.
func onlyLease(candidates []object) (object, error) {
	if len(candidates) > 1 {
		return object{}, fmt.Errorf("found several leaders: select one of %s with --lease", candidates)
	}
	return candidates[0], nil
}
