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

// evictReplacements retries a patch that was rejected because another writer has replaced a configured field by one
// that cannot coexist with it: a port by one with the same name and another number, or one kind of probe by another. It
// does the same if the API server names the field that is in the way. Apply only removes fields that it owns, so their ownership
// is transferred first. If the patch was rejected for any other reason, evictReplacements returns rejection.
func (s *Set[T]) evictReplacements(ctx context.Context, patch *unstructured.Unstructured, rejection error) (none T, _ error) {
	live, err := s.getLive(ctx, patch) // the cache may lack some managedFields
	if err != nil {
		return none, rejection
	}
	live.SetResourceVersion(patch.GetResourceVersion()) // the version whose owner was checked
	// A configured field without any manager is absent. Its replacement is among its siblings.
	all := s.allFields(live)
	parents := fieldpath.NewSet()
	for _, absent := range s.missingFields(all, patch, live) {
		if len(absent) > 2 && *absent[0].FieldName != "metadata" { // never the whole spec, or labels and annotations
			parents.Insert(absent[:len(absent)-1])
		}
	}
	rejected := rejectedFields(rejection, patch, live)
	replacements := within(all, parents.Union(rejected)).Union(rejected).Difference(s.ourFields(live))
	if replacements.Empty() || !s.validAlone(ctx, patch) {
		return none, rejection
	}

	entries := live.GetManagedFields()
	if !slices.ContainsFunc(entries, s.isOurs) { // somebody has handed the child over by an owner reference
		entries = append(entries, metav1.ManagedFieldsEntry{
			Manager:    s.fieldManager,
			Operation:  metav1.ManagedFieldsOperationApply,
			APIVersion: patch.GetAPIVersion(),
			FieldsType: "FieldsV1",
			FieldsV1:   metav1.NewFieldsV1("{}"),
		})
	}
	for i, entry := range entries {
		fields := s.fieldsOf(entry).Difference(replacements)
		if s.isOurs(entry) {
			fields = fields.Union(replacements)
		}
		data, _ := fields.ToJSON() // it was decoded from JSON
		entries[i].FieldsV1 = metav1.NewFieldsV1(string(data))
	}
	if live, err = s.patchMetadata(ctx, live, "managedFields", entries); err != nil {
		return none, err
	}
	patch.SetResourceVersion(live.GetResourceVersion())
	return s.send(ctx, patch)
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
		_, isLive, _ := unstructured.NestedFieldNoCopy(content, path...)
		_, isConfigured, _ := unstructured.NestedFieldNoCopy(patch.Object, path...)
		if isLive && !isConfigured && len(path) > 2 && path[0] == "spec" {
			fields.Insert(pathOf(path...))
		}
	}
	return fields
}

// validAlone reports whether patch is valid without the fields of other writers. The API server validates a create
// before it finds that the name is in use.
func (s *Set[T]) validAlone(ctx context.Context, patch *unstructured.Unstructured) bool {
	var child T
	if data, _ := json.Marshal(patch.Object); json.Unmarshal(data, &child) != nil {
		return false
	}
	child.SetResourceVersion("")
	_, err := s.client(child.GetNamespace()).Create(ctx, child, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err) // quota, too, is checked after validation
}

// within returns the fields that are at or below one of roots.
func within(fields, roots *fieldpath.Set) *fieldpath.Set {
	return fields.Difference(fields.RecursiveDifference(roots))
}
