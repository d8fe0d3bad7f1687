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

// typedClient contains the methods of a generated client that this package uses. For example,
// kube.AppsV1().Deployments("prod") and kube.CoreV1().Nodes() implement it.
type typedClient[T any] interface {
	UpdateStatus(context.Context, T, metav1.UpdateOptions) (T, error)
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
}

// Update writes the status of changed to the API server. o is the cached object, and changed is a
// deep copy of o that the caller modified. If the two are equal, Update sends no request. client is
// the generated client of any kind that has a status subresource. Update returns the client's error
// unwrapped, for example a Conflict if o is stale.
//
// Update also records an Event when the status or the reason of the Ready condition changes. The
// Event is Normal if the object is Ready, and a Warning if it is not. No Event is recorded if the
// object is Progressing.
func Update[T informer.Type](ctx context.Context, client typedClient[T], events record.EventRecorder, o, changed T) error {
	// reflect.DeepEqual is faster, so try it first. It is too strict to be the only check.
	if reflect.DeepEqual(o, changed) || equality.Semantic.DeepEqual(o, changed) {
		return nil
	}
	if _, err := client.UpdateStatus(ctx, changed, metav1.UpdateOptions{}); err != nil {
		return err
	}
	recordTransition(events, o, changed)
	return nil
}

// recordTransition records an Event if the status or the reason of the Ready condition differs
// between o and changed. It records no Event if changed is Progressing.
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

// ReportUndecodable reports an object that cannot be decoded into its Go type. It sets the object's
// state to Degraded and records a Warning Event. Both messages include a command that fixes the
// object. resource is the object's informer or its GroupResource.
//
// ReportUndecodable always returns an error, and Reconcile should return that error. It is the
// error of the status patch if the patch fails, and otherwise o itself.
func ReportUndecodable[T informer.Type](ctx context.Context, resource fmt.Stringer, client typedClient[T],
	events record.EventRecorder, o *informer.UndecodableError) error {
	message := fmt.Sprintf("%v. Until that is fixed, the spec has no effect. To fix it: %s", o, o.Fix(resource.String()))
	state := Degraded("Undecodable", message)
	conditions := slices.Clone(o.Conditions)
	// DependenciesReady is False too, because the dependencies cannot be read from the spec.
	Set(&conditions, o.Generation, state, Waiting(state.reason, ""))
	if equality.Semantic.DeepEqual(conditions, o.Conditions) {
		return o // already reported
	}
	patch, err := json.Marshal(map[string]any{
		// The resourceVersion keeps the patch from overwriting newer conditions.
		"metadata": map[string]any{"resourceVersion": o.ResourceVersion},
		"status":   map[string]any{"conditions": conditions, "observedGeneration": o.Generation},
	})
	if err != nil {
		return err
	}
	_, err = client.Patch(ctx, o.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	// The response to a successful patch contains the same undecodable object, so ignore a decoding
	// error.
	if err != nil && !informer.IsUndecodable(err) {
		return err
	}
	events.Event(&o.PartialObjectMetadata, corev1.EventTypeWarning, state.reason, Sanitize(message))
	return o
}
