package statusfield

import (
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// These constants identify the CheckFailing and Finished conditions that package status writes. A
// controller can have its own conditions of these types, so the reason and the form of the message
// must match too.
const (
	CheckFailing       = "CheckFailing"
	CheckFailedReason  = "CheckFailed"
	CheckFailedMessage = "the state could not be checked: " // followed by the error
	Finished           = "Finished"
)

// FailingCheck returns the CheckFailing condition if package status has written it, or else nil.
func FailingCheck(conditions []metav1.Condition) *metav1.Condition {
	c := meta.FindStatusCondition(conditions, CheckFailing)
	if c == nil || c.Status != metav1.ConditionTrue || c.Reason != CheckFailedReason || !strings.HasPrefix(c.Message, CheckFailedMessage) {
		return nil
	}
	return c
}

// Phase says how far work that runs once has come. It is the reason of the Finished condition.
type Phase string

// These are the values of Phase. It is empty for an object that reports no such work.
const (
	Running   Phase = "WorkRunning"
	Succeeded Phase = "WorkSucceeded"
	Failed    Phase = "WorkFailed"
)

// IsFinal reports whether p is Succeeded or Failed.
func (p Phase) IsFinal() bool { return p == Succeeded || p == Failed }

// Work is the content of a Finished condition. It repeats the reason and the message of the Ready
// condition, so that the result survives if Ready has to report something else.
type Work struct {
	Phase           Phase
	Reason, Message string
}

// Condition returns the Finished condition that stores w.
func (w Work) Condition(generation int64) metav1.Condition {
	c := metav1.Condition{Type: Finished, Status: metav1.ConditionFalse, ObservedGeneration: generation,
		Reason: string(w.Phase), Message: w.Reason + ": " + w.Message}
	if w.Phase.IsFinal() {
		c.Status = metav1.ConditionTrue
	}
	return c
}

// WorkOf returns the content of the Finished condition if package status has written it, or else
// the zero Work.
func WorkOf(conditions []metav1.Condition) Work {
	c := meta.FindStatusCondition(conditions, Finished)
	if c == nil {
		return Work{}
	}
	reason, message, hasReason := strings.Cut(c.Message, ": ")
	w := Work{Phase(c.Reason), reason, message}
	if !hasReason || (w.Phase != Running && !w.Phase.IsFinal()) || c.Status != w.Condition(0).Status {
		return Work{}
	}
	return w
}

// ReportedPhase returns the Phase that the Ready condition reports. It is empty if Ready reports
// something else, such as an error that keeps the work from running or from being deleted.
func ReportedPhase(conditions []metav1.Condition) Phase {
	w, ready := WorkOf(conditions), meta.FindStatusCondition(conditions, "Ready")
	if ready == nil || ready.Reason != w.Reason || ready.Message != w.Message {
		return ""
	}
	return w.Phase
}

// SetFlag adds a condition that has only a type to status.conditions, or removes it. It does
// nothing unless o is unstructured or has a list of metav1.Condition.
func SetFlag(o metav1.Object, conditionType string, isSet bool) {
	if u, ok := o.(*unstructured.Unstructured); ok {
		status, _ := u.Object["status"].(map[string]any)
		if list, ok := status["conditions"].([]any); ok {
			status["conditions"] = withItem[any](list, map[string]any{"type": conditionType}, isSet, func(c any) bool {
				fields, _ := c.(map[string]any)
				return fields["type"] == conditionType
			})
		}
	} else if field := reflect.Indirect(typedField(o, "Conditions")); field.CanSet() {
		if list, ok := field.Interface().([]metav1.Condition); ok {
			isFlag := func(c metav1.Condition) bool { return c.Type == conditionType }
			field.Set(reflect.ValueOf(withItem(list, metav1.Condition{Type: conditionType}, isSet, isFlag)))
		}
	}
}

// withItem returns a copy of list that contains item only if isSet is true.
func withItem[T any](list []T, item T, isSet bool, matches func(T) bool) []T {
	list = slices.DeleteFunc(slices.Clone(list), matches)
	if isSet {
		return append(list, item)
	}
	return list
}
