package runner

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// defaultShardSelector is the ShardLabelSelector of the default shard, which is the process without
// --shard.
const defaultShardSelector = "!" + apis.ShardLabel

// watchOtherShards returns informers for the objects that have a shard label and therefore belong
// to other shards. The informers cache only the identity and the shard label of each object. They
// let the default shard report objects whose shard is not running.
//
// watchOtherShards returns nil in any other shard, or if primary does not set Options.Sharded.
func watchOtherShards(primary Primary) []*informer.Informer {
	requested := primary.Options()
	if primary.Scope().Factory().ShardLabelSelector() != defaultShardSelector || !requested.Sharded {
		return nil
	}
	o := shared.Options{
		Namespace:     requested.Namespace,
		LabelSelector: strings.TrimPrefix(requested.LabelSelector+","+apis.ShardLabel, ","),
		FieldSelector: requested.FieldSelector,
		Optional:      requested.Optional,
		Transform:     keepShardLabel,
	}
	if primary.Informers()[0].Namespace() == metav1.NamespaceAll {
		return shared.ClusterWide[*metav1.PartialObjectMetadata](primary.Scope(), primary.Resource(), o).Informers()
	}
	return shared.Namespaced[*metav1.PartialObjectMetadata](primary.Scope(), primary.Resource(), o).Informers()
}

func keepShardLabel(o informer.Object) {
	kept := informer.Identity(o)
	kept.Labels = map[string]string{apis.ShardLabel: o.GetLabels()[apis.ShardLabel]}
	o.(*metav1.PartialObjectMetadata).ObjectMeta = kept
}
