package status_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// describe returns a line for each condition, such as "Ready=False Paused: the rollout is paused".
func describe(conditions []metav1.Condition) []string {
	var lines []string
	for _, c := range conditions {
		line := fmt.Sprintf("%s=%s %s", c.Type, c.Status, c.Reason)
		if c.Message != "" {
			line += ": " + c.Message
		}
		lines = append(lines, line)
	}
	return lines
}

// conditionsOf returns the conditions of an object in that state, with all its dependencies.
func conditionsOf(state status.State) []metav1.Condition {
	var conditions []metav1.Condition
	status.Set(&conditions, 1, state)
	return conditions
}

func TestSetTurnsAStateIntoConditions(t *testing.T) {
	missing := status.DependenciesNotFound("SecretMissing", "no Secret a", "no Secret b")
	const missingMessage = "no Secret a, no Secret b. Create what is missing, or change the spec."

	for name, test := range map[string]struct {
		before         []metav1.Condition
		state, missing status.State
		want           []string
	}{
		"Ready": {
			state: status.Ready("Available", "all pods run"),
			want: []string{
				"Ready=True Available: all pods run",
				"Progressing=False Available",
				"Degraded=False AsExpected",
				"DependenciesReady=True DependenciesFound",
			},
		},
		"Progressing": {
			state: status.Progressing("RollingOut", "1 of 2 pods"),
			want: []string{
				"Ready=False RollingOut: 1 of 2 pods",
				"Progressing=True RollingOut: 1 of 2 pods",
				"Degraded=False AsExpected",
				"DependenciesReady=True DependenciesFound",
			},
		},
		"Waiting is neither Progressing nor Degraded": {
			state:   missing,
			missing: missing,
			want: []string{
				"Ready=False SecretMissing: " + missingMessage,
				"Progressing=False SecretMissing",
				"Degraded=False AsExpected",
				"DependenciesReady=False SecretMissing: " + missingMessage,
			},
		},
		"Degraded is also Stalled": {
			state: status.Degraded("Paused", "resume it"),
			want: []string{
				"Ready=False Paused: resume it",
				"Progressing=False Paused",
				"Degraded=True Paused: resume it",
				"Stalled=True Paused: resume it",
				"DependenciesReady=True DependenciesFound",
			},
		},
		"Stalled is removed after a recovery": {
			before: conditionsOf(status.Degraded("Paused", "resume it")),
			state:  status.Ready("Available", ""),
			want: []string{
				"Ready=True Available",
				"Progressing=False Available",
				"Degraded=False AsExpected",
				"DependenciesReady=True DependenciesFound",
			},
		},
		"DependenciesReady is independent of the state": {
			state:   status.Ready("Available", ""),
			missing: missing,
			want: []string{
				"Ready=True Available",
				"Progressing=False Available",
				"Degraded=False AsExpected",
				"DependenciesReady=False SecretMissing: " + missingMessage,
			},
		},
		"a state for a missing dependency also sets DependenciesReady": {
			state: status.DependenciesNotFound("NoKey", "no key"),
			want: []string{
				"Ready=False NoKey: no key. Create what is missing, or change the spec.",
				"Progressing=False NoKey",
				"Degraded=False AsExpected",
				"DependenciesReady=False NoKey: no key. Create what is missing, or change the spec.",
			},
		},
		"an invalid reason is replaced": {
			state: status.Ready("not CamelCase", ""),
			want: []string{
				`Ready=True Unknown: The reason "not CamelCase" must be one CamelCase word.`,
				`Progressing=False Unknown: The reason "not CamelCase" must be one CamelCase word.`,
				"Degraded=False AsExpected",
				"DependenciesReady=True DependenciesFound",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			const generation = 2
			conditions := test.before

			status.SetWithDependencies(&conditions, generation, test.state, test.missing)

			if diff := cmp.Diff(test.want, describe(conditions)); diff != "" {
				t.Errorf("conditions (-want +got):\n%s", diff)
			}
			for _, c := range conditions {
				if c.ObservedGeneration != generation {
					t.Errorf("%s: got observedGeneration %d, want %d", c.Type, c.ObservedGeneration, generation)
				}
			}
		})
	}
}

func TestSetKeepsOtherConditionsAndUnchangedTransitionTimes(t *testing.T) {
	longAgo := metav1.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC)
	conditions := []metav1.Condition{
		{Type: "example.com/Audited", Status: metav1.ConditionTrue, LastTransitionTime: longAgo},
		{Type: "Ready", Status: metav1.ConditionFalse, LastTransitionTime: longAgo},
		{Type: "Progressing", Status: metav1.ConditionTrue, LastTransitionTime: longAgo},
	}

	status.Set(&conditions, 1, status.Degraded("Paused", ""))

	for conditionType, wantKept := range map[string]bool{"example.com/Audited": true, "Ready": true, "Progressing": false} {
		c := meta.FindStatusCondition(conditions, conditionType)
		if c == nil {
			t.Fatalf("got conditions %q, want %s among them", describe(conditions), conditionType)
		}
		if kept := c.LastTransitionTime.Equal(&longAgo); kept != wantKept {
			t.Errorf("%s: lastTransitionTime is kept: got %t, want %t", conditionType, kept, wantKept)
		}
	}
}

func TestDependenciesNotFoundIsZeroWithoutAMessage(t *testing.T) {
	if got := status.DependenciesNotFound("SecretMissing"); got != (status.State{}) {
		t.Errorf("got %+v, want the zero State", got)
	}
}

// A user's API type can have a pointer as its status, or its own condition type. Some objects have
// no Go type at all.
func TestConditionsReadsAnyType(t *testing.T) {
	type withPointer struct {
		metav1.ObjectMeta
		Status *v1alpha1.WebAppStatus
	}
	type ownCondition struct{ Type, Status string }
	type ownStatus struct{ Conditions []ownCondition }
	type withOwnConditions struct {
		metav1.ObjectMeta
		Status ownStatus
	}
	notReady := []metav1.Condition{{Type: "Ready", Status: metav1.ConditionFalse}}
	untyped := map[string]any{"conditions": []any{map[string]any{"type": "Ready", "status": "False"}}}

	for name, test := range map[string]struct {
		object metav1.Object
		want   []metav1.Condition
	}{
		"metav1.Condition":       {&v1alpha1.WebApp{Status: v1alpha1.WebAppStatus{Conditions: notReady}}, notReady},
		"pointer to the status":  {&withPointer{Status: &v1alpha1.WebAppStatus{Conditions: notReady}}, notReady},
		"another condition type": {&withOwnConditions{Status: ownStatus{[]ownCondition{{"Ready", "False"}}}}, notReady},
		"unstructured":           {&unstructured.Unstructured{Object: map[string]any{"status": untyped}}, notReady},
		"nil status":             {&withPointer{}, nil},
		"no status":              {&corev1.ConfigMap{}, nil},
		"no conditions":          {&corev1.Service{}, nil},
		"empty unstructured":     {&unstructured.Unstructured{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(test.want, statusfield.Conditions(test.object), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("conditions (-want +got):\n%s", diff)
			}
		})
	}
}

func TestFromErrorIsDegradedOnlyIfAUserMustAct(t *testing.T) {
	apiError := func(code int32, reason metav1.StatusReason, message string) error {
		err := &apierrors.StatusError{ErrStatus: metav1.Status{Code: code, Reason: reason, Message: message}}
		return fmt.Errorf("apply: %w", err)
	}
	forbidden := func(message string) error { return apiError(403, "Forbidden", message) }

	for name, test := range map[string]struct {
		err        error
		wantState  func(reason, message string) status.State
		wantReason string
	}{
		"network error":               {errors.New("EOF"), status.Progressing, "ReconcileError"},
		"conflict":                    {apiError(409, "Conflict", ""), status.Progressing, "ReconcileError"},
		"terminal":                    {controller.TerminalError(errors.New("no")), status.Degraded, "TerminalError"},
		"invalid child":               {apiError(422, "Invalid", ""), status.Degraded, "Invalid"},
		"invalid, with a reason":      {apiError(422, "FieldManagerConflict", ""), status.Degraded, "FieldManagerConflict"},
		"invalid, with a sentence":    {apiError(422, "images must be signed", ""), status.Degraded, "Invalid"},
		"name in use":                 {apiError(409, "AlreadyExists", ""), status.Degraded, "AlreadyExists"},
		"webhook without a reason":    {apiError(400, "", "denied"), status.Degraded, "BadRequest"},
		"webhook with a sentence":     {apiError(403, "images must be signed", ""), status.Degraded, "Forbidden"},
		"quota exceeded":              {forbidden("exceeded quota: q"), status.Degraded, "Forbidden"},
		"quota of the same release":   {forbidden("status unknown for quota: q"), status.Progressing, "ReconcileError"},
		"RoleBinding not created yet": {forbidden(`x is forbidden: User "c" cannot`), status.Waiting, "PermissionDenied"},
		"API server just started":     {forbidden("not yet ready to handle request"), status.Waiting, "PermissionDenied"},
		"CRD of the owner is new":     {forbidden("cannot find RESTMapping for APIVersion a/v1"), status.Progressing, "ReconcileError"},
	} {
		t.Run(name, func(t *testing.T) {
			want := test.wantState(test.wantReason, test.err.Error())
			if got := status.FromError(test.err); got != want {
				t.Errorf("got state %+v, want %+v", got, want)
			}
		})
	}
}

func TestMessageOfARejectedObjectStartsWithTheCause(t *testing.T) {
	for _, test := range []struct {
		err  error
		want status.State
	}{
		{
			apierrors.NewInvalid(schema.GroupKind{Group: "apps", Kind: "Deployment"}, "web",
				field.ErrorList{field.Required(field.NewPath("spec"), "")}),
			status.Degraded("Invalid", `spec: Required value (Deployment.apps "web" is invalid)`),
		},
		{
			apierrors.NewForbidden(schema.GroupResource{Resource: "services"}, "web", errors.New(`User "c" cannot patch`)),
			status.Waiting("PermissionDenied", `User "c" cannot patch (services "web" is forbidden)`),
		},
	} {
		if got := status.FromError(test.err); got != test.want {
			t.Errorf("got state %+v, want %+v", got, test.want)
		}
	}
}

func TestSanitizeEscapesAndTruncates(t *testing.T) {
	head, tail := strings.Repeat("h", 700), strings.Repeat("t", 311)
	longest := strings.Repeat("x", 1024)

	for name, test := range map[string]struct{ text, want string }{
		"printable text stays":          {`"Größe" \ 世`, `"Größe" \ 世`},
		"line breaks are escaped":       {"a\r\nb", `a\r\nb`},
		"terminal controls are escaped": {"\x1b[2K\u202e", `\x1b[2K\u202e`},
		"invalid UTF-8 is replaced":     {"a\xffb", "a\ufffdb"},
		"1024 bytes stay":               {longest, longest},
		"1025 bytes lose their middle":  {head + strings.Repeat("m", 14) + tail, head + " [truncated] " + tail},
	} {
		t.Run(name, func(t *testing.T) {
			if got := status.Sanitize(test.text); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestSetMakesValidConditionsFromUntrustedText(t *testing.T) {
	for name, text := range map[string]string{
		"empty":                  "",
		"control characters":     "a\rb\x1b[2K\u009b\u202e\n",
		"invalid UTF-8":          "\xff\xfe",
		"sentence":               "a sentence",
		"long":                   strings.Repeat("x", 40_000),
		"long, multi-byte":       strings.Repeat("世", 40_000),
		"long only when escaped": strings.Repeat("\x00", 1000),
	} {
		t.Run(name, func(t *testing.T) {
			var conditions []metav1.Condition
			state := status.Degraded(text, "start "+text+" cause")

			status.SetWithDependencies(&conditions, 1, state, state)

			if errs := validation.ValidateConditions(conditions, nil); len(errs) > 0 {
				t.Errorf("got validation errors %v, want none", errs.ToAggregate())
			}
			got := conditions[0].Message
			if len(got) > 1024 {
				t.Errorf("got a message of %d bytes, want at most 1024", len(got))
			}
			if !utf8.ValidString(got) || strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Errorf("got message %q, want only printable UTF-8", got)
			}
			if !strings.Contains(got, " word. start ") || !strings.HasSuffix(got, " cause") {
				t.Errorf("got message %q, want it to keep its first and its last word", got)
			}
			if again := status.Sanitize(got); again != got {
				t.Errorf("got %q when the message is sanitized again, want it unchanged: %q", again, got)
			}
		})
	}
}

func TestStateTellsWhetherItIsReadyAndWhy(t *testing.T) {
	for _, test := range []struct {
		state      status.State
		wantReady  bool
		wantReason string
	}{
		{status.Ready("Available", "a"), true, "Available"},
		{status.Progressing("RollingOut", "a"), false, "RollingOut"},
		{status.Waiting("Ready", "a"), false, "Ready"},
		{status.Degraded("Paused", "a"), false, "Paused"},
		{status.State{}, false, ""},
	} {
		if isReady, reason := test.state.IsReady(), test.state.Reason(); isReady != test.wantReady || reason != test.wantReason {
			t.Errorf("%v: got %t and %q, want %t and %q", test.state, isReady, reason, test.wantReady, test.wantReason)
		}
	}
}
