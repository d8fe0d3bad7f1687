package manager

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Shards work as in Flux. The API server partitions the objects by a label, and each shard is a Deployment with its own
// Leases. Shards do not coordinate: to move an object, change its label.

// allShards is the value of Options.Shard that ignores the label.
const allShards = "*"

func (o *Options) isNamedShard() bool { return o.Shard != "" && o.Shard != allShards }

func (o *Options) leaseName() string {
	if o.isNamedShard() {
		return o.Name + "-shard-" + o.Shard
	}
	return o.Name
}

// shardLease returns the leader election Lease of any shard.
func (o *Options) shardLease(shard string) cache.ObjectName {
	other := Options{Name: o.Name, Shard: shard}
	return cache.NewObjectName(o.LeaderElectionNamespace, other.leaseName())
}

// restrictToShard adds this process's shard to an informer's label selector.
func (o *Options) restrictToShard(options *informer.Options) {
	if o.isNamedShard() {
		addRequirement(options, informer.ShardLabel+"="+o.Shard)
	} else if o.Shard != allShards {
		addRequirement(options, "!"+informer.ShardLabel)
	}
}

func addRequirement(options *informer.Options, requirement string) {
	options.LabelSelector = strings.TrimPrefix(options.LabelSelector+","+requirement, ",")
}

// watchOtherShards returns informers for the name and shard of each object that a primary informer would cache if it
// had no shard label. They make an object visible whose shard is not running.
func (m *Manager) watchOtherShards(c *managed, primary informer.Options) []*informer.Informer {
	o := informer.Options{
		Namespace:     primary.Namespace,
		LabelSelector: primary.LabelSelector,
		FieldSelector: primary.FieldSelector,
		Optional:      primary.Optional,
		Transform:     keepShardLabel,
		IdleTimeout:   m.options.WatchIdleTimeout,
	}
	addRequirement(&o, informer.ShardLabel)
	if c.primary[0].Namespace() == metav1.NamespaceAll {
		return informer.ClusterScoped[*metav1.PartialObjectMetadata](m.factory, c.resource, o).Informers()
	}
	return informer.Namespaced[*metav1.PartialObjectMetadata](m.factory, c.resource, o).Informers()
}

func keepShardLabel(o informer.Object) {
	kept := informer.Identity(o)
	kept.Labels = map[string]string{informer.ShardLabel: o.GetLabels()[informer.ShardLabel]}
	o.(*metav1.PartialObjectMetadata).ObjectMeta = kept
}
