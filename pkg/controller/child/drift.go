package child

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The token bucket for the reverts of one field of one child.
const (
	revertBurst    = 5
	revertInterval = 15 * time.Second
)

// revert overwrites a child of which another writer has changed field, unless that has happened too often. Two
// controllers that revert each other would otherwise write as fast as the API server responds.
func (s *Set[T]) revert(ctx context.Context, owner metav1.Object, desired *unstructured.Unstructured,
	current T, field fieldpath.Path) (none T, _ error) {
	key := string(current.GetUID()) + field.String()
	limiter := rate.NewLimiter(rate.Every(revertInterval), revertBurst)
	if existing, found := s.reverts.Get(key); found {
		limiter = existing.(*rate.Limiter)
	}
	if limiter.Tokens() < 1 {
		return none, &apierrors.StatusError{ErrStatus: metav1.Status{
			Code:   http.StatusUnprocessableEntity,
			Reason: "FieldManagerConflict",
			Message: fmt.Sprintf("%v %q: %s keeps changing %v, so reverts are rate limited. Let only one of the two set it.",
				s.cached, current.GetName(), describeWriter(current, field), field),
		}}
	}
	child, err := s.overwrite(ctx, owner, desired, current)
	if apierrors.IsConflict(err) || err == nil && child.GetResourceVersion() != current.GetResourceVersion() {
		limiter.Allow()
		s.reverts.Set(key, limiter, revertBurst*revertInterval) // by then the bucket is full again
	}
	return child, err
}

// describeWriter names the field manager that owns field or a part of it. The API server does not record who has
// removed a field.
func describeWriter(child metav1.Object, field fieldpath.Path) string {
	for _, entry := range child.GetManagedFields() {
		if !within(fieldsOf(entry), fieldpath.NewSet(field)).Empty() {
			return fmt.Sprintf("field manager %q", entry.Manager)
		}
	}
	return "another writer"
}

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
	all := managedFields(live, func(metav1.ManagedFieldsEntry) bool { return true })
	parents := fieldpath.NewSet()
	for _, absent := range missingFields(all, patch, live) {
		if len(absent) > 2 && *absent[0].FieldName != "metadata" { // never the whole spec, or labels and annotations
			parents.Insert(absent[:len(absent)-1])
		}
	}
	rejected := rejectedFields(rejection, patch, live)
	replacements := within(all, parents.Union(rejected)).Union(rejected).Difference(managedFields(live, s.isOurs))
	if replacements.Empty() || !s.validAlone(ctx, patch) {
		return none, rejection
	}

	entries := live.GetManagedFields()
	for i, entry := range entries {
		fields := fieldsOf(entry).Difference(replacements)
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
