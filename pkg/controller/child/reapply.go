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

// Another writer can replace a configured field with a field that cannot coexist with it. For
// example, it can replace a port with a port that has the same name and a different number, or an
// HTTP probe with a TCP probe. This package calls the new field a replacement.
//
// The next apply adds the configured field again and keeps the replacement, so the API server
// rejects the result. An apply removes only the fields that its field manager owns. The Set
// therefore first takes ownership of the replacement, and then applies again.
//
// Taking ownership is a separate write, and it persists even if the second apply fails. The next
// successful apply would then remove the fields. For this reason, the Set takes ownership only
// after a dry run shows that the child is valid without the replacements.

// reapplyWithoutReplacements retries an apply that the API server rejected as invalid. rejection is
// the error of that apply. The retry removes replacements, which are fields that another writer set
// in place of configured fields (for example, a TCP probe in place of an HTTP probe).
//
// It first checks with a dry run that the child is valid without the replacements. If the child is
// still invalid, or the check is not possible, it writes nothing and returns rejection.
func (s *Set[T]) reapplyWithoutReplacements(ctx context.Context, patch *unstructured.Unstructured, rejection error) (none T, _ error) {
	status, ok := errors.AsType[*apierrors.StatusError](rejection)
	if !ok || status.ErrStatus.Details == nil {
		return none, rejection
	}
	live, err := s.getLive(ctx, patch) // the cached copy can lack some managedFields
	if err != nil {
		return none, rejection
	}
	paths := findReplacements(s.mergeTree(live, patch), status.ErrStatus.Details.Causes)
	if len(paths) == 0 {
		return none, rejection
	}
	roots := fieldpath.NewSet(paths...)
	// Include the roots themselves, because a rejected field that was defaulted has no field
	// manager.
	replacements := within(s.allFields(live), roots).Union(roots)
	entries := s.takeOwnership(live.GetManagedFields(), replacements, patch.GetAPIVersion())
	live.SetManagedFields(entries)
	switch err := s.dryRun(ctx, patch, s.mergeTree(live, patch)); {
	case apierrors.IsConflict(err):
		return none, err
	case err != nil:
		return none, rejection
	}

	// Write only to the version of the child whose owner reference the caller checked.
	live.SetResourceVersion(patch.GetResourceVersion())
	patched, err := s.patchMetadata(ctx, live, "managedFields", entries)
	if err != nil {
		return none, err
	}
	patch.SetResourceVersion(patched.GetResourceVersion())
	return s.send(ctx, patch)
}

// takeOwnership edits the given managedFields entries so that this Set is the only owner of fields.
// It modifies entries in place and returns the result. It sends no request.
func (s *Set[T]) takeOwnership(entries []metav1.ManagedFieldsEntry, fields *fieldpath.Set, apiVersion string) []metav1.ManagedFieldsEntry {
	// The Set has no entry yet if another client handed the child over by adding an owner
	// reference.
	if !slices.ContainsFunc(entries, s.isOurs) {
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

// mergeTree returns the root mergeNode for applying patch to live. The node is the starting point
// for predicting the result of that apply.
func (s *Set[T]) mergeTree(live T, patch *unstructured.Unstructured) mergeNode {
	theirs := fieldpath.NewSet()
	for _, entry := range live.GetManagedFields() {
		if !s.isOurs(entry) {
			theirs = theirs.Union(s.fieldsOf(entry))
		}
	}
	return mergeNode{live: contentOf(live), configured: patch.Object, ours: s.ourFields(live), theirs: theirs}
}

// dryRun asks the API server whether it would accept the object that is predicted to result from
// applying patch. root provides the prediction. dryRun sends the object as a JSON patch, so that a
// Set does not need the update permission. It returns a Conflict if the resourceVersion of patch is
// stale.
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

// within returns the subset of fields whose paths are in roots or are nested under a path in roots.
func within(fields, roots *fieldpath.Set) *fieldpath.Set {
	return fields.Difference(fields.RecursiveDifference(roots))
}
