package manager

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// watchOtherShards returns informers that cache the name and the shard of each object that the
// primary informer leaves out because the object has a shard label. These informers make objects
// visible whose shard is not running. watchOtherShards returns nil unless shard is the default
// shard and the primary informer is sharded.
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
