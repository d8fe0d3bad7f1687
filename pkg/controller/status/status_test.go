package status_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// An embedder's type may have a pointer for its status, or conditions of its own. Some objects have no Go type.
func TestConditions(t *testing.T) {
	type pointer struct {
		metav1.ObjectMeta
		Status *v1alpha1.WebAppStatus
	}
	type condition struct{ Type, Status string }
	type own struct {
		metav1.ObjectMeta
		Status struct{ Conditions []condition }
	}
	ready := []metav1.Condition{{Type: "Ready", Status: metav1.ConditionFalse}}
	for _, o := range []metav1.Object{
		&v1alpha1.WebApp{Status: v1alpha1.WebAppStatus{Conditions: ready}},
		&pointer{Status: &v1alpha1.WebAppStatus{Conditions: ready}},
		&own{Status: struct{ Conditions []condition }{[]condition{{"Ready", "False"}}}},
		&unstructured.Unstructured{Object: map[string]any{
			"status": map[string]any{"conditions": []any{map[string]any{"type": "Ready", "status": "False"}}}}},
	} {
		if got := status.Conditions(o); !slices.Equal(got, ready) {
			t.Errorf("%T: %v", o, got)
		}
	}
	for _, o := range []metav1.Object{&pointer{}, &corev1.ConfigMap{}, &corev1.Service{}, &unstructured.Unstructured{}} {
		if got := status.Conditions(o); len(got) > 0 {
			t.Errorf("%T: %v", o, got)
		}
	}
}

func TestFailedWithoutAReason(t *testing.T) {
	denied := &apierrors.StatusError{ErrStatus: metav1.Status{Code: 400, Message: "admission webhook denied the request"}}
	if got, want := status.FromError(denied), status.Degraded("ReconcileError", denied.Error()); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// Many admission webhooks put their message there. The API server would refuse the whole status.
func TestFailedWithASentenceAsReason(t *testing.T) {
	denied := &apierrors.StatusError{ErrStatus: metav1.Status{Code: 403, Reason: "images must come from registry.example.com"}}
	var conditions []metav1.Condition
	status.Set(&conditions, 1, status.FromError(denied), status.State{})
	if errs := validation.ValidateConditions(conditions, nil); len(errs) > 0 {
		t.Error(errs.ToAggregate())
	}
}
