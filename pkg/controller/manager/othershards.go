package manager

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// watchOtherShards returns informers for the objects that have a shard label and therefore belong
// to other shards. The informers cache only the identity and the shard label of each object. They
// let the default shard (the process without --shard) report objects whose shard is not running.
//
// watchOtherShards returns nil if shard is not empty or if primary does not set Options.Sharded.
func watchOtherShards(primary Primary, shard string) []*informer.Informer {
	requested := primary.Options()
	if shard != "" || !requested.Sharded {
		return nil
	}
	o := informer.Options{
		Namespace:     requested.Namespace,
		LabelSelector: strings.TrimPrefix(requested.LabelSelector+","+informer.ShardLabel, ","),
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
	kept.Labels = map[string]string{informer.ShardLabel: o.GetLabels()[informer.ShardLabel]}
	o.(*metav1.PartialObjectMetadata).ObjectMeta = kept
}
