package controller

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"

	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// isStatusUpdate reports whether an update is known to have changed only the status. Comparing
// generations is not enough, because the API server never increments the generation of some kinds,
// such as ConfigMaps and Services.
func isStatusUpdate(before, after metav1.Object) bool {
	order, err := resourceversion.CompareResourceVersion(after.GetResourceVersion(), before.GetResourceVersion())
	if err == nil && order < 0 {
		// The resourceVersion decreased, so etcd was restored from a backup. The status was
		// reverted and must be written again.
		return false
	}
	return after.GetGeneration() != 0 && equalMetadata(before, after) && onlyStatusDiffers(before, after)
}

// hasLostReady reports whether an update has removed the Ready condition.
func hasLostReady(before, after metav1.Object) bool {
	hasReady := func(o metav1.Object) bool { return meta.FindStatusCondition(statusfield.Conditions(o), "Ready") != nil }
	return !hasReady(after) && hasReady(before)
}

// These constants pace the reconciles that restore a Ready condition. The rate and the longest
// delay are the same as for hot loops.
const (
	minRestoreDelay = time.Second
	maxRestoreDelay = 30 * time.Second
	restoreInterval = 200 * time.Millisecond
)

// restorePacer delays the reconciles that restore a Ready condition, because the other writer might
// remove the condition again at once. The loop detector cannot find such a loop, since it does not
// see the status updates that the handler ignores. A restorePacer is safe for concurrent use.
type restorePacer struct {
	mu     sync.Mutex
	latest time.Time // when the most recently scheduled reconcile is due
}

// nextDelay returns the delay for one more reconcile. The reconciles are restoreInterval apart, as
// far as the shortest and the longest delay allow.
func (p *restorePacer) nextDelay() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	delay := min(max(p.latest.Add(restoreInterval).Sub(now), minRestoreDelay), maxRestoreDelay)
	p.latest = now.Add(delay)
	return delay
}

// equalMetadata reports whether two objects have the same metadata. It compares only fields that a
// status update does not change, so it ignores resourceVersion and managedFields.
func equalMetadata(before, after metav1.Object) bool {
	return after.GetUID() == before.GetUID() &&
		after.GetGeneration() == before.GetGeneration() &&
		after.GetDeletionTimestamp().Equal(before.GetDeletionTimestamp()) &&
		slices.Equal(after.GetFinalizers(), before.GetFinalizers()) &&
		maps.Equal(after.GetLabels(), before.GetLabels()) &&
		maps.Equal(after.GetAnnotations(), before.GetAnnotations()) &&
		reflect.DeepEqual(after.GetOwnerReferences(), before.GetOwnerReferences())
}

// onlyStatusDiffers reports whether two objects differ in their status and are otherwise equal. It
// ignores the metadata. It returns false if the objects are completely equal, because the update
// might have changed a field that is not cached.
func onlyStatusDiffers(before, after metav1.Object) bool {
	beforeStatus, beforeRest := splitStatus(before)
	afterStatus, afterRest := splitStatus(after)
	return !reflect.DeepEqual(beforeStatus, afterStatus) && reflect.DeepEqual(beforeRest, afterRest)
}

// splitStatus splits an object into its status and its remaining top-level fields, without the
// metadata. The status is nil if the object has no status. The results share memory with o.
func splitStatus(o metav1.Object) (status any, rest map[string]any) {
	if u, ok := o.(runtime.Unstructured); ok {
		rest = maps.Clone(u.UnstructuredContent())
		status = rest["status"]
		delete(rest, "status")
		delete(rest, "metadata")
		return status, rest
	}
	object := reflect.Indirect(reflect.ValueOf(o))
	if object.Kind() != reflect.Struct {
		return nil, nil
	}
	rest = map[string]any{}
	for field, value := range object.Fields() {
		switch {
		case !field.IsExported():
			// An unexported field cannot be read, so the object cannot be compared.
			return nil, nil
		case field.Name == "Status":
			status = value.Interface()
		case field.Name != "TypeMeta" && field.Name != "ObjectMeta":
			rest[field.Name] = value.Interface()
		}
	}
	return status, rest
}
