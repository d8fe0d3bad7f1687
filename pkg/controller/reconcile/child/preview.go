package child

import (
	"context"
	"errors"
	"maps"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child/internal/managedfields"
)

// Preview returns what a server-side apply of configuration would make of live, with the defaults
// and the fields of other writers. Use it to decide whether a change has to wait. live must come
// from the API server, because a cached child can be trimmed. Preview sends one dry run.
//
// The result keeps the owner references of live, and Steadwatch's own labels and annotations, so
// it can be compared with live. Preview ignores Options.Retain. hasLeftovers reports whether the
// result keeps a dropped field only because another writer has it too. Apply can remove such a
// field, as the package comment describes. hasLeftovers is also true if an undo to a revision
// without a record has left fields.
//
// Like Apply, Preview returns Invalid if the managedFields of live exceed the limits.
func (s *Set[T]) Preview(ctx context.Context, live T, configuration runtime.ApplyConfiguration) (result T, hasLeftovers bool, _ error) {
	data, err := encode(configuration)
	if err != nil {
		return result, false, err
	}
	desired, err := normalize(data)
	if err != nil {
		return result, false, err
	}
	alignServiceAccount(desired)
	if isSecret(desired) {
		moveStringData(desired.Object)
	}
	desired.SetOwnerReferences(live.GetOwnerReferences())
	desired.SetLabels(labels.Merge(bookkeeping(live.GetLabels()), desired.GetLabels()))
	desired.SetAnnotations(labels.Merge(bookkeeping(live.GetAnnotations()), desired.GetAnnotations()))

	a := &attempt[T]{set: s, desired: desired, isLive: true}
	if exceeded, ok := errors.AsType[managedfields.LimitError](a.setCurrent(live)); ok {
		return result, false, invalidManagedFields(desired, exceeded)
	}
	_ = a.addSecondaryFamily(ctx)    // cannot fail: the child is live
	data, _ = encode(desired.Object) // cannot fail: it was decoded from JSON
	options := metav1.PatchOptions{FieldManager: s.owner.fieldManager, Force: new(true), DryRun: []string{metav1.DryRunAll}}
	applied, err := s.client(live.GetNamespace()).Patch(ctx, live.GetName(), types.ApplyPatchType, data, options)
	if err != nil {
		return result, false, err
	}
	return applied, !a.leftovers(a.classifyFields()).Empty(), nil
}

// bookkeeping returns only Steadwatch's own labels or annotations.
func bookkeeping(metadata map[string]string) map[string]string {
	metadata = maps.Clone(metadata)
	maps.DeleteFunc(metadata, func(key, _ string) bool { return !strings.HasPrefix(key, "steadwatch.tejo.dev/") })
	return metadata
}
