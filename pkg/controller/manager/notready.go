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

// The bounds of steadwatch_objects_not_ready. Reasons are limited per namespace, so that no tenant can hide another's.
const maxNamespaces, maxReasons = 500, 10

// sendNotReady counts the objects that are undecodable or have a Ready condition that is not True.
func (g gauges) sendNotReady(c *managed) {
	var kind string
	reasons := map[string][]string{} // by namespace, one for each object
	for _, i := range c.primary {
		for _, o := range i.Items() {
			ready := meta.FindStatusCondition(status.Conditions(o), "Ready")
			if _, ok := o.(*informer.UndecodableError); ok {
				ready = &metav1.Condition{Status: metav1.ConditionFalse, Reason: "Undecodable"}
			}
			if ready != nil && ready.Status != metav1.ConditionTrue {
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
