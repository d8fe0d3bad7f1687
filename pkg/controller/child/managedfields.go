package child

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// Most children of a kind have the same managedFields, so a few remembered entries serve nearly all of them. These two
// limits bound the memory, whatever a tenant writes.
const (
	rememberedFieldSets = 32
	maxRememberedBytes  = 8 << 10
)

// isOurs reports whether entry records what this Set has applied.
func (s *Set[T]) isOurs(entry metav1.ManagedFieldsEntry) bool {
	return entry.Manager == s.fieldManager && entry.Operation == metav1.ManagedFieldsOperationApply && entry.Subresource == ""
}

// ourFields returns the fields of child that this Set has applied and still owns.
func (s *Set[T]) ourFields(child T) *fieldpath.Set {
	fields := fieldpath.NewSet()
	for _, entry := range child.GetManagedFields() {
		if s.isOurs(entry) {
			fields = fields.Union(s.fieldsOf(entry))
		}
	}
	return fields
}

// allFields returns the fields of child that any field manager owns.
func (s *Set[T]) allFields(child T) *fieldpath.Set {
	fields := fieldpath.NewSet()
	for _, entry := range child.GetManagedFields() {
		fields = fields.Union(s.fieldsOf(entry))
	}
	return fields
}

// fieldsOf parses an entry, unless it has done so recently. The result is shared and must not be modified.
func (s *Set[T]) fieldsOf(entry metav1.ManagedFieldsEntry) *fieldpath.Set {
	text := entry.FieldsV1.GetRawString()
	if fields, found := s.fieldSets.Get(text); found {
		return fields.(*fieldpath.Set)
	}
	fields := fieldpath.NewSet()
	_ = fields.FromJSON(entry.FieldsV1.GetRawReader()) // fields that fail to parse count as not owned
	if len(text) <= maxRememberedBytes {
		s.fieldSets.Add(text, fields)
	}
	return fields
}
