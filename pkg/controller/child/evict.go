package child

import (
	"context"
	"errors"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Another writer can replace a configured field by one that cannot coexist with it: a port by one with the same name and
// another number, or one kind of probe by another. An apply then adds the configured field and keeps the replacement,
// and the API server rejects the result. An apply only removes fields that its field manager owns. So the Set first makes
// itself the owner of the replacement, and then applies again.

// evictReplacements retries a patch that was rejected because of a replacement. If it was rejected for any other reason,
// or that cannot be found out, evictReplacements returns rejection.
func (s *Set[T]) evictReplacements(ctx context.Context, patch *unstructured.Unstructured, rejection error) (none T, _ error) {
	live, err := s.getLive(ctx, patch) // the cache may lack some managedFields
	if err != nil {
		return none, rejection
	}
	replacements := s.findReplacements(patch, live, rejection)
	if replacements.Empty() || !s.validAlone(ctx, patch) {
		return none, rejection
	}

	entries := s.takeOwnership(live.GetManagedFields(), replacements, patch.GetAPIVersion())
	live.SetResourceVersion(patch.GetResourceVersion()) // write only to the version whose owner was checked
	patched, err := s.patchMetadata(ctx, live, "managedFields", entries)
	if err != nil {
		return none, err
	}
	patch.SetResourceVersion(patched.GetResourceVersion())
	return s.send(ctx, patch)
}

// findReplacements returns the fields of live that may be in the way of patch: the siblings of a configured field that
// live lacks, and what the API server has named in its rejection. It leaves out those that the Set owns.
func (s *Set[T]) findReplacements(patch *unstructured.Unstructured, live T, rejection error) *fieldpath.Set {
	all := s.allFields(live)
	parents := fieldpath.NewSet()
	for _, absent := range s.missingFields(all, patch, live) { // a field without any manager is absent
		if len(absent) > 2 && *absent[0].FieldName != "metadata" { // never evict the whole spec, or labels and annotations
			parents.Insert(absent[:len(absent)-1])
		}
	}
	rejected := rejectedFields(rejection, patch, live)
	suspects := within(all, parents.Union(rejected)).Union(rejected) // a rejected default has no manager, and is not in all
	return suspects.Difference(s.ourFields(live))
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

// rejectedFields returns the fields that the API server objects to, and that only the live child has. They may be defaults, which
// have no manager, such as the rollingUpdate of a Deployment whose strategy becomes Recreate. Fields within lists are not found.
func rejectedFields(rejection error, patch *unstructured.Unstructured, live informer.Object) *fieldpath.Set {
	fields := fieldpath.NewSet()
	status, ok := errors.AsType[*apierrors.StatusError](rejection)
	if !ok || status.ErrStatus.Details == nil {
		return fields
	}
	content := contentOf(live)
	for _, cause := range status.ErrStatus.Details.Causes {
		path := strings.Split(cause.Field, ".")
		_, isLive := lookUp(content, path)
		_, isConfigured := lookUp(patch.Object, path)
		if isLive && !isConfigured && len(path) > 2 && path[0] == "spec" { // never evict a field directly below spec
			fields.Insert(pathOf(path...))
		}
	}
	return fields
}

// validAlone reports whether patch is valid without the fields of other writers. It sends a create as a dry run, which
// the API server validates before it finds that the name is in use.
func (s *Set[T]) validAlone(ctx context.Context, patch *unstructured.Unstructured) bool {
	data, _ := json.Marshal(patch.Object) // cannot fail: it was decoded from JSON
	var child T
	if err := json.Unmarshal(data, &child); err != nil {
		return false // a field has the wrong type
	}
	child.SetResourceVersion("")
	_, err := s.client(child.GetNamespace()).Create(ctx, child, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err) // quota, too, is checked after validation
}

// within returns the fields that are at or below one of roots.
func within(fields, roots *fieldpath.Set) *fieldpath.Set {
	return fields.Difference(fields.RecursiveDifference(roots))
}
