package explain

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// diagnoseStatus derives a diagnosis from the conditions and finalizers of o, and from its queue
// entry e. It assumes that the last reconcile of o did not fail. The result always contains a
// verdict.
func diagnoseStatus(e controller.Entry, o metav1.Object) diagnosis {
	conditions := status.Conditions(o)
	ready := readyCondition(conditions)
	d := diagnosis{Stage: atStatus, Since: ready.LastTransitionTime.Time,
		Why: cmp.Or(ready.Message, ready.Reason, "Ready is "+string(ready.Status))}

	hasReady := ready.Type != ""
	isReady := ready.Status == metav1.ConditionTrue
	hasWorkLeft := e.State == controller.StateQueued || e.State == controller.StateProcessing || e.Batched || e.Last.Reason != ""
	deleted := o.GetDeletionTimestamp()
	// An object usually stays Ready during its cleanup, so only the queue shows that work.
	isCleaningUp := deleted != nil && hasWorkLeft
	hasFailed := statusfield.ReportedPhase(conditions) == statusfield.Failed
	check := decisiveCheck(conditions)
	switch {
	case deleted != nil && !hasWorkLeft && len(o.GetFinalizers()) > 0:
		d.Verdict = blocked
		d.Since = deleted.Time
		d.Why = describeDeletion(o)
		d.Do = "The controller that added the finalizer must remove it. Check why that controller has not done so."
	case statusfield.IsOutdated(o), !hasReady && hasWorkLeft, (isReady || hasFailed) && isCleaningUp:
		d.Verdict = progressing
		d.Stage = atQueue
		d.Why = cmp.Or(e.Last.Reason, "the controller has not reported on the latest version yet")
	case !hasReady:
		d.Verdict = converged
		d.Why = "the controller has nothing left to do"
	case hasFailed:
		d.Verdict = failed
		d.Since = meta.FindStatusCondition(conditions, status.ConditionFinished).LastTransitionTime.Time
	case check != nil:
		d.Verdict = retrying
		d.Since, d.Why = check.LastTransitionTime.Time, check.Message
		d.Do = checkAdvice(conditions) + " If the error persists, fix its cause."
	case isReady:
		d.Verdict = converged
	case isDegraded(conditions):
		d.Verdict = blocked
	case ready.Status == metav1.ConditionUnknown, anyTrue(conditions, status.ConditionProgressing, "Reconciling"):
		d.Verdict = progressing
	default: // the object is not Ready, and nothing is working on it
		d.Verdict = blocked
	}
	return d
}

// describeDeletion names the finalizers that hold up the deletion of o.
func describeDeletion(o metav1.Object) string {
	return "deleted, but held by the finalizer " + strings.Join(o.GetFinalizers(), ", ")
}

// decisiveCheck returns the condition of a failing check, or nil if there is none. It also returns
// nil if Ready is False, because the check then does not decide whether the object works.
func decisiveCheck(conditions []metav1.Condition) *metav1.Condition {
	if meta.IsStatusConditionFalse(conditions, status.ConditionReady) {
		return nil
	}
	return statusfield.FailingCheck(conditions)
}

// checkAdvice says what the Ready condition means while the checks of an object fail.
func checkAdvice(conditions []metav1.Condition) string {
	if anyTrue(conditions, status.ConditionReady) {
		return "The object was Ready at its last successful check, and stays Ready for a limited time."
	}
	return "The object might still work, but its readiness is unknown until a check succeeds."
}

// isDegraded reports whether the conditions ask a user to intervene. Failed work does not, because
// nothing can repair it.
func isDegraded(conditions []metav1.Condition) bool {
	return anyTrue(conditions, status.ConditionDegraded, status.ConditionStalled) &&
		statusfield.ReportedPhase(conditions) != statusfield.Failed
}

func anyTrue(conditions []metav1.Condition, types ...string) bool {
	return slices.ContainsFunc(types, func(t string) bool { return meta.IsStatusConditionTrue(conditions, t) })
}

// readyCondition returns the Ready condition, or the zero value if there is none.
func readyCondition(conditions []metav1.Condition) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(conditions, status.ConditionReady), metav1.Condition{})
}
