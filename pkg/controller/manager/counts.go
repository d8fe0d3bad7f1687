package manager

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The metrics in this file count objects by labels whose values tenants choose, so the number of values is bounded.
// Reasons are limited per namespace, so that no tenant can hide another's.
const maxNamespaces, maxReasons, maxShards = 500, 10, 100

// otherValues is the label value that stands for all beyond a limit.
const otherValues = "_other"

// sendNotReady counts the objects that are undecodable or have a Ready condition that is not True.
func (g gauges) sendNotReady(c *managed) {
	var kind string
	reasons := map[string][]string{} // by namespace, one for each object
	for _, i := range c.primary {
		for _, o := range i.Items() {
			ready := meta.FindStatusCondition(status.Conditions(o), "Ready")
			if undecodable, ok := o.(*informer.UndecodableError); ok {
				kind = cmp.Or(kind, undecodable.Kind) // which is empty in protobuf
				reasons[o.GetNamespace()] = append(reasons[o.GetNamespace()], "Undecodable")
			} else if ready != nil && ready.Status != metav1.ConditionTrue {
				kind = cmp.Or(o.GetObjectKind().GroupVersionKind().Kind, reflect.TypeOf(o).Elem().Name())
				reasons[o.GetNamespace()] = append(reasons[o.GetNamespace()], status.Sanitize(ready.Reason))
			}
		}
	}
	for _, namespace := range slices.Sorted(maps.Keys(reasons))[min(len(reasons), maxNamespaces):] {
		reasons[otherValues] = append(reasons[otherValues], reasons[namespace]...)
		delete(reasons, namespace)
	}
	for namespace := range reasons {
		for reason, count := range countValues(reasons[namespace], maxReasons) {
			labels := prometheus.Labels{"controller": c.queue.Name, "kind": kind, "object_namespace": namespace, "reason": reason}
			g.send("steadwatch_objects_not_ready", labels, float64(count), "Objects that are not Ready. Only the leader reports them.")
		}
	}
}

// sendShardObjects counts objects by their shard label. An empty label, which no shard selects, counts as "_empty".
func (g gauges) sendShardObjects(c *managed) {
	var shards []string
	for _, i := range c.otherShards {
		for _, o := range i.Items() {
			shards = append(shards, cmp.Or(o.GetLabels()[informer.ShardLabel], "_empty"))
		}
	}
	for shard, count := range countValues(shards, maxShards) {
		labels := prometheus.Labels{"controller": c.queue.Name, "object_shard": shard}
		g.send("steadwatch_shard_objects", labels, float64(count), "Objects that are labeled for a shard, whether or not it runs.")
	}
}

// countValues counts each of the first limit distinct values in alphabetical order, and the rest as otherValues.
func countValues(values []string, limit int) map[string]int {
	slices.Sort(values)
	counts := map[string]int{}
	for _, value := range values {
		if counts[value] == 0 && len(counts) >= limit {
			value = otherValues
		}
		counts[value]++
	}
	return counts
}
