package manager

import (
	"testing"
	"testing/synctest"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

func TestShardDecidesTheSelectorAndTheLease(t *testing.T) {
	tests := []struct{ name, shard, selector, wantSelector, wantLease string }{
		{"default shard", "", "", "!" + apis.ShardLabel, "test"},
		{"named shard", "blue", "", apis.ShardLabel + "=blue", "test-shard-blue"},
		{"named shard and a selector", "blue", "team=shop", "team=shop," + apis.ShardLabel + "=blue", "test-shard-blue"},
		{"all shards", "*", "team=shop", "team=shop", "test"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newReplica(t, newAPIServer(), "--shard="+test.shard)
			o, requested := r.options, shared.Options{LabelSelector: test.selector, Sharded: true}
			scope := r.clusters.ownFactory.NewScope(t.Context())
			options := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, requested).Informers()[0].ListOptions()
			if options.LabelSelector != test.wantSelector {
				t.Errorf("got the selector %q, want %q", options.LabelSelector, test.wantSelector)
			}
			if got := o.leaseName(); got != test.wantLease {
				t.Errorf("got the Lease %s, want %s", got, test.wantLease)
			}

			other := parseOptions(t, "--shard=green", "--leader-election-namespace=system")
			if got, want := other.shardLease(test.shard).String(), "system/"+test.wantLease; got != want {
				t.Errorf("another shard looks for the Lease %s, want %s", got, want)
			}
		})
	}
}

func TestEachShardReconcilesOnlyItsObjects(t *testing.T) {
	const (
		blueObjects  = `steadwatch_shard_objects{controller="webapp",object_shard="blue"}`
		emptyObjects = `steadwatch_shard_objects{controller="webapp",object_shard="_empty"}`
	)
	tests := []struct {
		name           string
		shard          string
		wantReconciled []string
		wantMetrics    map[string]string
	}{
		{
			name:           "the default shard also counts the objects of the others",
			wantReconciled: []string{"prod/unlabeled"},
			wantMetrics:    map[string]string{blueObjects: "1", emptyObjects: "1"},
		},
		{
			name:           "a named shard labels its metrics",
			shard:          "blue",
			wantReconciled: []string{"prod/blue"},
			wantMetrics:    map[string]string{`leader_election_master_status{name="test-shard-blue",shard="blue"}`: "1"},
		},
		{
			name:           "all shards",
			shard:          "*",
			wantReconciled: []string{"prod/blue", "prod/empty", "prod/green", "prod/unlabeled"},
			wantMetrics:    map[string]string{blueObjects: "", emptyObjects: ""},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := newAPIServer()
				server.put(t, "webapps", webApp("prod", "unlabeled"))
				for name, shard := range map[string]string{"blue": "blue", "green": "green", "empty": ""} {
					app := webApp("prod", name)
					app.Labels = map[string]string{apis.ShardLabel: shard}
					server.put(t, "webapps", app)
				}

				r := startReplica(t, server, "--shard="+test.shard)

				r.checkReconciled("after the start", test.wantReconciled...)
				r.checkMetrics("after the start", test.wantMetrics)
			})
		})
	}
}
