package stall

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// ObservedGeneration returns the older of status.observedGeneration and the observedGeneration of
// the Ready condition. It ignores a field that is not set, and returns 0 if neither is set.
func ObservedGeneration(o metav1.Object) int64 {
	observed := statusfield.ObservedGeneration(o)
	ready := meta.FindStatusCondition(status.Conditions(o), status.ConditionReady)
	if ready == nil || ready.ObservedGeneration == 0 {
		return observed
	}
	if observed == 0 {
		return ready.ObservedGeneration
	}
	return min(observed, ready.ObservedGeneration)
}

// HasOutdatedStatus reports whether the status of o describes an older generation. It returns
// false for an object that is being deleted, which might only wait for another finalizer.
func HasOutdatedStatus(o metav1.Object) bool {
	observed := ObservedGeneration(o)
	return observed != 0 && observed < o.GetGeneration() && o.GetDeletionTimestamp() == nil
}
