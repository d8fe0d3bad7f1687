package manager

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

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
		undecodable := i.Status().Undecodable
		for _, o := range undecodable {
			kind, reasons[o.Namespace] = o.Kind, append(reasons[o.Namespace], "Undecodable")
		}
		for _, item := range i.GetIndexer().List() {
			o := item.(informer.Object)
			ready := meta.FindStatusCondition(status.Conditions(o), "Ready")
			if ready != nil && ready.Status != metav1.ConditionTrue && undecodable[cache.MetaObjectToName(o)] == nil {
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
