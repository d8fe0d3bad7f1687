package runner

import (
	"testing"
	"testing/synctest"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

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
				server := testapi.NewServer()
				server.Put(t, "webapps", webApp("prod", "unlabeled"))
				for name, shard := range map[string]string{"blue": "blue", "green": "green", "empty": ""} {
					app := webApp("prod", name)
					app.Labels = map[string]string{apis.ShardLabel: shard}
					server.Put(t, "webapps", app)
				}

				r := startReplica(t, server, "--shard="+test.shard)

				r.checkReconciled("after the start", test.wantReconciled...)
				r.CheckMetrics("after the start", test.wantMetrics)
			})
		})
	}
}
