package child

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/klog/v2"
)

// getLive reads the object with the same namespace and name as o from the API server.
func (s *Set[T]) getLive(ctx context.Context, o metav1.Object) (T, error) {
	return s.client(o.GetNamespace()).Get(ctx, o.GetName(), metav1.GetOptions{})
}

// send sends patch as a forced server-side apply request, and returns the resulting child.
func (s *Set[T]) send(ctx context.Context, patch *unstructured.Unstructured) (T, error) {
	data, _ := json.Marshal(patch.Object) // cannot fail: it was decoded from JSON
	child, err := s.client(patch.GetNamespace()).Patch(ctx, patch.GetName(), types.ApplyPatchType, data, metav1.PatchOptions{
		FieldManager: s.fieldManager,
		Force:        new(true),
		// With Ignore, the API server does not parse the body a second time to look for duplicate
		// keys. Server-side apply still rejects unknown fields.
		FieldValidation: metav1.FieldValidationIgnore,
	})
	if err == nil {
		klog.FromContext(ctx).V(2).Info("Applied child", "resource", s.cached, "child", klog.KObj(child))
	}
	return child, err
}

// patchMetadata sends a merge patch that merges value into the given field of the child's metadata.
// The patch includes the resourceVersion of child, so it fails with a Conflict if child is stale.
func (s *Set[T]) patchMetadata(ctx context.Context, child T, field string, value any) (none T, _ error) {
	metadata := map[string]any{"resourceVersion": child.GetResourceVersion(), field: value}
	data, err := json.Marshal(map[string]any{"metadata": metadata})
	if err != nil {
		return none, fmt.Errorf("encode metadata.%s: %w", field, err)
	}
	return s.client(child.GetNamespace()).Patch(ctx, child.GetName(), types.MergePatchType, data, metav1.PatchOptions{})
}
