package main

import (
	"strings"
	"testing"
)

func newLease(namespace, resource, shard string) (lease object) {
	lease.Metadata.Namespace = namespace
	lease.Metadata.Name = resource + "-" + shard
	lease.Metadata.Labels = map[string]string{"example.com/" + resource: "reconciled", shardLabel: shard}
	return lease
}

func TestLeaseIsChosenOnlyWithinOneNamespace(t *testing.T) {
	leases := []object{newLease("system", "apps", ""), newLease("system", "apps", "blue"), newLease("other-operator", "routes", "")}
	for shard, want := range map[string]string{"": "system/apps-", "blue": "system/apps-blue", "invented": "system/apps-"} {
		if got, err := leaseFor(leases, "example.com", "apps", shard); err != nil || got.String() != want {
			t.Errorf("shard %q: got the Lease %q and the error %v, want %q", shard, got, err, want)
		}

		got, err := leaseFor(append(leases, newLease("tenant", "apps", "invented")), "example.com", "apps", shard)
		if err == nil || !strings.Contains(err.Error(), "--lease") {
			t.Errorf("shard %q, with a tenant's Lease: got the Lease %q and the error %v, want one that names --lease", shard, got, err)
		}
	}
}
