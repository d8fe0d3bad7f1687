package child

import (
	"context"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// Another writer can replace a configured field by one that cannot coexist with it: a port by one with the same name and
// another number, or one kind of probe by another. An apply then adds the configured field and keeps the replacement,
// and the API server rejects the result. An apply only removes fields that its field manager owns. So the Set first makes
// itself the owner of the replacement, and then applies again.
//
// Taking ownership is a write that stays even if the second apply fails, and the next apply that succeeds then removes the
// fields. So the Set takes ownership only after a dry run has shown that the child is valid without the replacements.

// reapplyWithoutReplacements retries a patch that was rejected because of replacements. If it was also rejected for any other reason,
// or that cannot be found out, reapplyWithoutReplacements writes nothing and returns rejection.
func (s *Set[T]) reapplyWithoutReplacements(ctx context.Context, patch *unstructured.Unstructured, rejection error) (none T, _ error) {
	status, ok := errors.AsType[*apierrors.StatusError](rejection)
	if !ok || status.ErrStatus.Details == nil {
		return none, rejection
	}
	live, err := s.getLive(ctx, patch) // the cache may lack some managedFields
	if err != nil {
		return none, rejection
	}
	paths := findReplacements(s.mergeTree(live, patch), status.ErrStatus.Details.Causes)
	if len(paths) == 0 {
		return none, rejection
	}
	roots := fieldpath.NewSet(paths...)
	replacements := within(s.allFields(live), roots).Union(roots) // a rejected default has no field manager
	entries := s.takeOwnership(live.GetManagedFields(), replacements, patch.GetAPIVersion())
	live.SetManagedFields(entries)
	switch err := s.dryRun(ctx, patch, s.mergeTree(live, patch)); {
	case apierrors.IsConflict(err):
		return none, err
	case err != nil:
		return none, rejection
	}

	live.SetResourceVersion(patch.GetResourceVersion()) // write only to the version whose owner was checked
	patched, err := s.patchMetadata(ctx, live, "managedFields", entries)
	if err != nil {
		return none, err
	}
	patch.SetResourceVersion(patched.GetResourceVersion())
	return s.send(ctx, patch)
}

// takeOwnership moves fields from all other entries into that of this Set. It modifies entries, and returns them.
func (s *Set[T]) takeOwnership(entries []metav1.ManagedFieldsEntry, fields *fieldpath.Set, apiVersion string) []metav1.ManagedFieldsEntry {
	if !slices.ContainsFunc(entries, s.isOurs) { // somebody has handed the child over by an owner reference
		entries = append(entries, metav1.ManagedFieldsEntry{
			Manager:    s.fieldManager,
			Operation:  metav1.ManagedFieldsOperationApply,
			APIVersion: apiVersion,
			FieldsType: "FieldsV1",
			FieldsV1:   metav1.NewFieldsV1("{}"),
		})
	}
	for i, entry := range entries {
		owned := s.fieldsOf(entry).Difference(fields)
		if s.isOurs(entry) {
			owned = owned.Union(fields)
		}
		data, _ := owned.ToJSON() // cannot fail: it was decoded from JSON
		entries[i].FieldsV1 = metav1.NewFieldsV1(string(data))
	}
	return entries
}

// mergeTree returns the root mergeNode of a child, which combines the live object, the configuration and the owners of the fields.
func (s *Set[T]) mergeTree(live T, patch *unstructured.Unstructured) mergeNode {
	theirs := fieldpath.NewSet()
	for _, entry := range live.GetManagedFields() {
		if !s.isOurs(entry) {
			theirs = theirs.Union(s.fieldsOf(entry))
		}
	}
	return mergeNode{live: contentOf(live), configured: patch.Object, ours: s.ourFields(live), theirs: theirs}
}

// dryRun asks the API server whether it accepts the predicted result of patch. It sends that as a JSON patch, because a Set does
// not need the permission to update. The result has the resourceVersion of patch, so dryRun returns a Conflict if that is stale.
func (s *Set[T]) dryRun(ctx context.Context, patch *unstructured.Unstructured, root mergeNode) error {
	var operations []map[string]any
	for name, field := range root.fields() {
		if !untracked.Has(field.path) {
			operations = append(operations, map[string]any{"op": "add", "path": "/" + name, "value": field.merged()})
		}
	}
	data, _ := json.Marshal(operations) // cannot fail: it was decoded from JSON
	options := metav1.PatchOptions{FieldManager: s.fieldManager, DryRun: []string{metav1.DryRunAll}}
	_, err := s.client(patch.GetNamespace()).Patch(ctx, patch.GetName(), types.JSONPatchType, data, options)
	return err
}

// within returns the fields that are at or below one of roots.
func within(fields, roots *fieldpath.Set) *fieldpath.Set {
	return fields.Difference(fields.RecursiveDifference(roots))
}
