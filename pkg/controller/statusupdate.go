package controller

import (
	"maps"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// isStatusUpdate reports whether an update is known to have changed only the status. An equal generation does not prove
// that: for kinds such as ConfigMaps and Services, the API server keeps whatever generation the object was created with.
func isStatusUpdate(before, after metav1.Object) bool {
	order, err := resourceversion.CompareResourceVersion(after.GetResourceVersion(), before.GetResourceVersion())
	if err == nil && order < 0 {
		return false // a restore of etcd has reverted the status, which must be written again
	}
	return after.GetGeneration() != 0 && equalMetadata(before, after) && onlyStatusDiffers(before, after)
}

// equalMetadata compares the metadata that a write of the status leaves as it is.
func equalMetadata(before, after metav1.Object) bool {
	return after.GetUID() == before.GetUID() &&
		after.GetGeneration() == before.GetGeneration() &&
		after.GetDeletionTimestamp().Equal(before.GetDeletionTimestamp()) &&
		slices.Equal(after.GetFinalizers(), before.GetFinalizers()) &&
		maps.Equal(after.GetLabels(), before.GetLabels()) &&
		maps.Equal(after.GetAnnotations(), before.GetAnnotations()) &&
		reflect.DeepEqual(after.GetOwnerReferences(), before.GetOwnerReferences())
}

// onlyStatusDiffers compares two objects apart from their metadata. It is false if they are equal, because the change
// may be in a part that is not cached.
func onlyStatusDiffers(before, after metav1.Object) bool {
	beforeStatus, beforeRest := splitStatus(before)
	afterStatus, afterRest := splitStatus(after)
	return !reflect.DeepEqual(beforeStatus, afterStatus) && reflect.DeepEqual(beforeRest, afterRest)
}

// splitStatus returns the status of an object, or nil if it has none, and its other top-level fields except for the
// metadata. The results share memory with o.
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
		case !field.IsExported(): // it cannot be compared
			return nil, nil
		case field.Name == "Status":
			status = value.Interface()
		case field.Name != "TypeMeta" && field.Name != "ObjectMeta":
			rest[field.Name] = value.Interface()
		}
	}
	return status, rest
}
