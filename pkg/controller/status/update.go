package status

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// typedClient is a generated client, such as kube.AppsV1().Deployments("prod") or kube.CoreV1().Nodes().
type typedClient[T any] interface {
	UpdateStatus(context.Context, T, metav1.UpdateOptions) (T, error)
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
}

// Update writes the status of changed, a modified deep copy of the cached object o, unless the two are equal. client
// is a generated client of any kind with a status subresource. Its error is returned as it is: a Conflict if o is stale.
//
// When the status or the reason of a Ready condition changes, Update records a Normal Event if the object is Ready,
// none if it is Progressing, and otherwise a Warning.
func Update[T informer.Type](ctx context.Context, client typedClient[T], events record.EventRecorder, o, changed T) error {
	if reflect.DeepEqual(o, changed) || equality.Semantic.DeepEqual(o, changed) { // the first is faster, but stricter
		return nil
	}
	if _, err := client.UpdateStatus(ctx, changed, metav1.UpdateOptions{}); err != nil {
		return err
	}
	recordTransition(events, o, changed)
	return nil
}

// recordTransition records an Event if the status or the reason of the Ready condition has changed.
func recordTransition(events record.EventRecorder, o, changed informer.Object) {
	conditions := Conditions(changed)
	before, after := meta.FindStatusCondition(Conditions(o), ready), meta.FindStatusCondition(conditions, ready)
	if after == nil {
		return
	}
	if before != nil && before.Status == after.Status && before.Reason == after.Reason {
		return
	}
	switch {
	case after.Status == metav1.ConditionTrue:
		events.Event(o, corev1.EventTypeNormal, after.Reason, Sanitize(after.Message))
	case !meta.IsStatusConditionTrue(conditions, progressing):
		events.Event(o, corev1.EventTypeWarning, after.Reason, Sanitize(after.Message))
	}
}

// ReportUndecodable marks an object that fails to decode as Degraded and records an Event, both with the command that
// fixes it. resource is its informer or its GroupResource. It always returns an error, which Reconcile should return: o
// itself, or the error of the status patch.
func ReportUndecodable[T informer.Type](ctx context.Context, resource fmt.Stringer, client typedClient[T],
	events record.EventRecorder, o *informer.UndecodableError) error {
	message := fmt.Sprintf("%v. Until that is fixed, the spec has no effect. To fix it: %s", o, o.Fix(resource.String()))
	state := Degraded("Undecodable", message)
	conditions := slices.Clone(o.Conditions)
	Set(&conditions, o.Generation, state, Waiting(state.reason, "")) // its dependencies cannot be read either
	if equality.Semantic.DeepEqual(conditions, o.Conditions) {
		return o // it has been reported already
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": o.ResourceVersion}, // so that no newer condition is lost
		"status":   map[string]any{"conditions": conditions, "observedGeneration": o.Generation},
	})
	if err != nil {
		return err
	}
	_, err = client.Patch(ctx, o.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	if err != nil && !informer.IsUndecodable(err) { // the response to a successful patch fails to decode too
		return err
	}
	events.Event(&o.PartialObjectMetadata, corev1.EventTypeWarning, state.reason, Sanitize(message))
	return o
}
