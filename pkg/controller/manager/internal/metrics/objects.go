package metrics

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/internal/pause"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The metrics in this file count objects by labels whose values tenants choose, so the number of values is bounded.
// Reasons are limited per namespace, so that no tenant can hide another's.
const (
	maxNamespaces = 500
	maxReasons    = 10
	maxShards     = 100
)

// overflowLabelValue is the label value that stands for all beyond a limit.
const overflowLabelValue = "_other"

// CollectNotReady counts the objects of a controller that are undecodable or have a Ready condition that is not True.
// It leaves out paused objects, whose status is not kept up to date.
func CollectNotReady(samples chan<- prometheus.Metric, controller string, primary []*informer.Informer) {
	kind, reasons := notReadyReasons(primary)
	limitNamespaces(reasons)
	for namespace := range reasons {
		for reason, count := range countValues(reasons[namespace], maxReasons) {
			labels := prometheus.Labels{"controller": controller, "kind": kind, "object_namespace": namespace, "reason": reason}
			samples <- gauge("steadwatch_objects_not_ready", "Objects that are not Ready. Only the leader reports them.",
				labels, float64(count))
		}
	}
}

// notReadyReasons returns the kind of the objects, and by namespace a reason for each one that is not Ready.
func notReadyReasons(primary []*informer.Informer) (kind string, reasons map[string][]string) {
	reasons = map[string][]string{}
	for _, i := range primary {
		for _, o := range i.Items() {
			if pause.IsPaused(o) {
				continue
			}
			namespace := o.GetNamespace()
			if _, isUndecodable := o.(*informer.UndecodableError); isUndecodable {
				kind = kindOf(o, kind)
				reasons[namespace] = append(reasons[namespace], "Undecodable")
				continue
			}
			if ready := meta.FindStatusCondition(status.Conditions(o), "Ready"); ready != nil && ready.Status != metav1.ConditionTrue {
				kind = kindOf(o, kind)
				reasons[namespace] = append(reasons[namespace], status.Sanitize(ready.Reason))
			}
		}
	}
	return kind, reasons
}

// CollectPaused counts the paused objects of a controller. The reason for a pause is free text, so it is not a label.
func CollectPaused(samples chan<- prometheus.Metric, controller string, primary []*informer.Informer) {
	var kind string
	var namespaces []string
	for _, i := range primary {
		for _, o := range i.Items() {
			if !pause.IsPaused(o) {
				continue
			}
			namespaces = append(namespaces, o.GetNamespace())
			kind = kindOf(o, kind)
		}
	}
	for namespace, count := range countValues(namespaces, maxNamespaces) {
		labels := prometheus.Labels{"controller": controller, "kind": kind, "object_namespace": namespace}
		samples <- gauge("steadwatch_objects_paused", "Objects whose reconciles are paused. Only the leader reports them.",
			labels, float64(count))
	}
}

// kindOf returns the kind of o. known is the kind of an earlier object of the same resource, or "". For an undecodable
// object, kindOf prefers known, because protobuf does not carry the kind. For a decoded object, it falls back to the name of
// the Go type, because a typed object often has an empty TypeMeta.
func kindOf(o informer.Object, known string) string {
	if undecodable, ok := o.(*informer.UndecodableError); ok {
		return cmp.Or(known, undecodable.Kind)
	}
	return cmp.Or(o.GetObjectKind().GroupVersionKind().Kind, reflect.TypeOf(o).Elem().Name())
}

// limitNamespaces keeps the first maxNamespaces in alphabetical order, and moves the reasons of the rest to overflowLabelValue.
func limitNamespaces(reasons map[string][]string) {
	if len(reasons) <= maxNamespaces {
		return
	}
	namespaces := slices.Sorted(maps.Keys(reasons))
	for _, namespace := range namespaces[maxNamespaces:] {
		reasons[overflowLabelValue] = append(reasons[overflowLabelValue], reasons[namespace]...)
		delete(reasons, namespace)
	}
}

// CollectShardObjects counts objects by their shard label. An empty label, which no shard selects, counts as "_empty".
func CollectShardObjects(samples chan<- prometheus.Metric, controller string, labeled []*informer.Informer) {
	var shards []string
	for _, i := range labeled {
		for _, o := range i.Items() {
			shards = append(shards, cmp.Or(o.GetLabels()[informer.ShardLabel], "_empty"))
		}
	}
	for shard, count := range countValues(shards, maxShards) {
		labels := prometheus.Labels{"controller": controller, "object_shard": shard}
		samples <- gauge("steadwatch_shard_objects", "Objects that are labeled for a shard, whether or not it runs.",
			labels, float64(count))
	}
}

// countValues counts each of the first limit distinct values in alphabetical order, and the rest as overflowLabelValue.
func countValues(values []string, limit int) map[string]int {
	slices.Sort(values)
	counts := map[string]int{}
	for _, value := range values {
		if counts[value] == 0 && len(counts) >= limit {
			value = overflowLabelValue
		}
		counts[value]++
	}
	return counts
}
