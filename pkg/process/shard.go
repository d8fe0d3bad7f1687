package process

import (
	"github.com/steadwatch/steadwatch/pkg/apis"
)

// Sharding works the same way as in Flux. Objects are assigned to shards by a label, and the API
// server filters them with a label selector. Each shard is a separate Deployment with its own
// Leases. Shards do not coordinate with each other. To move an object to another shard, change its
// label.

// allShards is the value of Options.Shard that selects all objects, regardless of their shard
// label.
const allShards = "*"

func isNamedShard(shard string) bool { return shard != "" && shard != allShards }

// ShardLabelSelector returns the label selector that matches the objects of this process's shard.
// Use it as shared.FactoryOptions.ShardLabelSelector.
func (o *Options) ShardLabelSelector() string {
	switch o.Shard {
	case allShards:
		return ""
	case "":
		return "!" + apis.ShardLabel
	}
	return apis.ShardLabel + "=" + o.Shard
}

// MetricLabels returns the labels that all metrics of this process should have. That is the label
// "shard" if o.Shard names a shard.
func (o *Options) MetricLabels() map[string]string {
	if isNamedShard(o.Shard) {
		return map[string]string{"shard": o.Shard}
	}
	return nil
}
