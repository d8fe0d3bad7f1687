package status_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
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

func TestFromError(t *testing.T) {
	denied := func(code int32, reason metav1.StatusReason, message string) error {
		return fmt.Errorf("apply: %w", &apierrors.StatusError{ErrStatus: metav1.Status{Code: code, Reason: reason, Message: message}})
	}
	for name, tc := range map[string]struct {
		err    error
		state  func(reason, message string) status.State
		reason string
	}{
		"network error":               {errors.New("EOF"), status.Progressing, "ReconcileError"},
		"conflict":                    {denied(409, "Conflict", ""), status.Progressing, "ReconcileError"},
		"terminal":                    {controller.TerminalError(errors.New("no")), status.Degraded, "TerminalError"},
		"invalid child":               {denied(422, "Invalid", ""), status.Degraded, "Invalid"},
		"name in use":                 {denied(409, "AlreadyExists", ""), status.Degraded, "AlreadyExists"},
		"webhook without a reason":    {denied(400, "", "denied"), status.Degraded, "BadRequest"},
		"webhook with a sentence":     {denied(403, "images must be signed", ""), status.Degraded, "Forbidden"},
		"quota exceeded":              {denied(403, "Forbidden", "exceeded quota: q"), status.Degraded, "Forbidden"},
		"quota of the same release":   {denied(403, "Forbidden", "status unknown for quota: q"), status.Progressing, "ReconcileError"},
		"RoleBinding not created yet": {denied(403, "Forbidden", `x is forbidden: User "c" cannot`), status.Waiting, "PermissionDenied"},
	} {
		if got, want := status.FromError(tc.err), tc.state(tc.reason, tc.err.Error()); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestUntrustedText(t *testing.T) {
	for _, text := range []string{
		"", "a\rb\x1b[2K\u009b\u202e\n", "\xff\xfe", "a sentence",
		strings.Repeat("x", 40_000), strings.Repeat("世", 40_000), strings.Repeat("\x00", 1000),
	} {
		var conditions []metav1.Condition
		state := status.Degraded(text, "start "+text+" cause")
		status.Set(&conditions, 1, state, state)
		if errs := validation.ValidateConditions(conditions, nil); len(errs) > 0 {
			t.Errorf("%.20q: %v", text, errs.ToAggregate())
		}
		got := conditions[0].Message
		if len(got) > 1024 || !utf8.ValidString(got) || strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("%.20q: unsafe message %q", text, got)
		}
		if !strings.HasPrefix(got, "start ") || !strings.HasSuffix(got, " cause") || status.Sanitize(got) != got {
			t.Errorf("%.20q: %q has lost an end, or changes when sanitized again", text, got)
		}
	}
}
