package stall

import (
	"reflect"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// HasOutdatedStatus reports whether the status of o describes an older generation. It returns false
// for an object that is being deleted, which might only wait for another controller's finalizer.
func HasOutdatedStatus(o metav1.Object) bool {
	observed := ObservedGeneration(o)
	return observed != 0 && observed < o.GetGeneration() && o.GetDeletionTimestamp() == nil
}

// ObservedGeneration returns the older of status.observedGeneration and the observedGeneration of
// the Ready condition. It ignores a field that is not set, and returns 0 if neither is set.
func ObservedGeneration(o metav1.Object) int64 {
	observed := statusGeneration(o)
	ready := meta.FindStatusCondition(status.Conditions(o), "Ready")
	if ready == nil || ready.ObservedGeneration == 0 {
		return observed
	}
	if observed == 0 {
		return ready.ObservedGeneration
	}
	return min(observed, ready.ObservedGeneration)
}

func statusGeneration(o metav1.Object) int64 {
	if u, ok := o.(*unstructured.Unstructured); ok {
		observed, _, _ := unstructured.NestedInt64(u.Object, "status", "observedGeneration")
		return observed
	}
	if s := reflect.Indirect(reflect.ValueOf(o).Elem().FieldByName("Status")); s.Kind() == reflect.Struct {
		if field := reflect.Indirect(s.FieldByName("ObservedGeneration")); field.CanInt() {
			return field.Int()
		}
	}
	return 0
}
