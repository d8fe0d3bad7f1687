package status_test

import (
	"context"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// lastWrite is a client that keeps the object of the last update.
type lastWrite[T any] struct {
	status.Client[T]
	object T
}

func (c *lastWrite[T]) UpdateStatus(_ context.Context, o T, _ metav1.UpdateOptions) (T, error) {
	c.object = o
	return o, nil
}

// observedAfter calls Update, and returns the observed generation that is then stored.
func observedAfter[T informer.Type](t *testing.T, o T, change func(T)) int64 {
	t.Helper()
	client := &lastWrite[T]{object: o}
	if err := status.Update(t.Context(), client, &record.FakeRecorder{}, o, change); err != nil {
		t.Fatal(err)
	}
	return statusfield.ObservedGeneration(client.object)
}

func TestObservedGenerationAdvancesOnlyWithTheConditions(t *testing.T) {
	type appStatus = v1alpha1.WebAppStatus
	ready := status.Ready("Available", "")
	old := appStatus{ObservedGeneration: 1, Conditions: conditionsOf(ready)}
	only := func(c metav1.Condition) appStatus {
		return appStatus{ObservedGeneration: 1, Conditions: []metav1.Condition{c}}
	}
	recordID := func(s *appStatus) { s.Image = "a" }
	claim := func(s *appStatus) { s.ObservedGeneration = 3 }

	for name, test := range map[string]struct {
		stored appStatus // the object has the generation 3
		change func(*appStatus)
		want   int64
	}{
		"Set":                            {old, func(s *appStatus) { status.Set(&s.Conditions, 3, ready) }, 3},
		"an old Ready":                   {old, recordID, 1},
		"an old Ready, and no change":    {old, func(*appStatus) {}, 1},
		"an old Ready, and a claim":      {old, claim, 1},
		"the status is replaced":         {old, func(s *appStatus) { *s = appStatus{Image: "a"} }, 1},
		"the first update":               {appStatus{ObservedGeneration: -1}, recordID, -1},
		"the first, without a default":   {appStatus{}, recordID, -1},
		"the first, and a claim":         {appStatus{}, claim, 3},
		"a kind that never uses Ready":   {only(metav1.Condition{Type: "Complete", ObservedGeneration: 1}), recordID, 3},
		"a Ready that has no generation": {only(metav1.Condition{Type: "Ready"}), recordID, 3},
		"a Ready from a restored backup": {only(metav1.Condition{Type: "Ready", ObservedGeneration: 7}), recordID, 1},
	} {
		app := newApp(nil)
		app.Status = test.stored
		if got := observedAfter(t, app, func(app *v1alpha1.WebApp) { test.change(&app.Status) }); got != test.want {
			t.Errorf("%s: got the observed generation %d, want %d", name, got, test.want)
		}
	}
}

// counter is a kind without conditions.
type counter struct {
	metav1.TypeMeta
	metav1.ObjectMeta
	Status struct{ ObservedGeneration int64 }
}

func (c *counter) DeepCopyObject() runtime.Object { return new(*c) }

func TestObservedGenerationAdvancesForAKindWithoutConditions(t *testing.T) {
	typed, untyped := &counter{}, &unstructured.Unstructured{}
	typed.SetGeneration(3)
	untyped.SetGeneration(3)
	untyped.SetAPIVersion("example.com/v1")
	untyped.SetKind("Counter")

	if got := observedAfter(t, typed, func(*counter) {}); got != 3 {
		t.Errorf("typed: got the observed generation %d, want 3", got)
	}
	if got := observedAfter(t, untyped, func(*unstructured.Unstructured) {}); got != 3 {
		t.Errorf("unstructured: got the observed generation %d, want 3", got)
	}
}
