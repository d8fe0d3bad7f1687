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

// getLive reads the object with the name of o from the API server.
func (s *Set[T]) getLive(ctx context.Context, o metav1.Object) (T, error) {
	return s.client(o.GetNamespace()).Get(ctx, o.GetName(), metav1.GetOptions{})
}

// send sends one server-side apply request.
func (s *Set[T]) send(ctx context.Context, patch *unstructured.Unstructured) (T, error) {
	data, _ := json.Marshal(patch.Object) // cannot fail: it was decoded from JSON
	child, err := s.client(patch.GetNamespace()).Patch(ctx, patch.GetName(), types.ApplyPatchType, data, metav1.PatchOptions{
		FieldManager: s.fieldManager,
		Force:        new(true),
		// This spares the API server a second parse in search of duplicate keys. Apply still
		// rejects unknown fields.
		FieldValidation: metav1.FieldValidationIgnore,
	})
	if err == nil {
		klog.FromContext(ctx).V(2).Info("Applied child", "resource", s.cached, "child", klog.KObj(child))
	}
	return child, err
}

// patchMetadata merges value into one metadata field of exactly this version of child.
func (s *Set[T]) patchMetadata(ctx context.Context, child T, field string, value any) (none T, _ error) {
	metadata := map[string]any{"resourceVersion": child.GetResourceVersion(), field: value}
	data, err := json.Marshal(map[string]any{"metadata": metadata})
	if err != nil {
		return none, fmt.Errorf("encode metadata.%s: %w", field, err)
	}
	return s.client(child.GetNamespace()).Patch(ctx, child.GetName(), types.MergePatchType, data, metav1.PatchOptions{})
}
