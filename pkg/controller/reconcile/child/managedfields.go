package child

import (
	"crypto/sha256"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// isOurs reports whether the given managedFields entry belongs to this Set's server-side apply
// requests.
func (s *Set[T]) isOurs(entry metav1.ManagedFieldsEntry) bool {
	return entry.Manager == s.fieldManager && entry.Operation == metav1.ManagedFieldsOperationApply && entry.Subresource == ""
}

// ourFields returns the fields of child that this Set has applied and still owns. The result must
// not be modified.
func (s *Set[T]) ourFields(child T) *fieldpath.Set {
	for _, entry := range child.GetManagedFields() {
		// The API server keeps a single entry for all applies of a field manager, even if they use
		// different API versions.
		if s.isOurs(entry) {
			return s.fieldsOf(entry)
		}
	}
	return fieldpath.NewSet()
}

// allFields returns the fields of child that any field manager owns.
func (s *Set[T]) allFields(child T) *fieldpath.Set {
	fields := fieldpath.NewSet()
	for _, entry := range child.GetManagedFields() {
		fields = fields.Union(s.fieldsOf(entry))
	}
	return fields
}

// fieldsOf returns the set of fields in the given managedFields entry. It caches recently parsed
// entries, so the result is shared and must not be modified.
func (s *Set[T]) fieldsOf(entry metav1.ManagedFieldsEntry) *fieldpath.Set {
	data := entry.FieldsV1.GetRawBytes()
	key := sha256.Sum256(data)
	if fields, found := s.fieldSets.Get(key); found {
		return fields.(*fieldpath.Set)
	}
	fields := fieldpath.NewSet()
	// Ignore the error. Fields that cannot be parsed are treated as not owned.
	_ = fields.FromJSON(entry.FieldsV1.GetRawReader())
	if len(data) <= maxRememberedBytes {
		s.fieldSets.Add(key, fields)
	}
	return fields
}
