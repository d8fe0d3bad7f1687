package child

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/lru"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// TrimMetadata drops the annotations and managedFields that Apply does not read. Call it from the Transform of a child
// informer to save memory. For the core, apps and batch groups, the Transform may also drop everything outside of the
// metadata that is not in Set.Retain. It must not modify the resulting managedFields, which objects share. Never pass a
// trimmed object to a client's Update.
func TrimMetadata(o informer.Object) {
	o.SetManagedFields(intern(trimManagedFields(o)))

	annotations := map[string]string{}
	for _, name := range []string{hashAnnotation, generationAnnotation} {
		if value, found := o.GetAnnotations()[name]; found {
			annotations[name] = value
		}
	}
	o.SetAnnotations(annotations)
}

// trimManagedFields returns the entries that Apply reads. It leaves out the two things in which the entries of similar
// children differ, their time and the UID of the owner, so that those children can share them.
func trimManagedFields(o metav1.Object) (kept []metav1.ManagedFieldsEntry) {
	controller := metav1.GetControllerOfNoCopy(o)
	if controller == nil {
		return nil // Apply reads such an object from the API server
	}
	for _, entry := range o.GetManagedFields() {
		if entry.Subresource != "status" {
			const uidKey = `k:{\"uid\":\"`
			fields := strings.Replace(entry.FieldsV1.GetRawString(), uidKey+string(controller.UID), uidKey, 1)
			entry.Time, entry.FieldsV1 = nil, metav1.NewFieldsV1(fields)
			kept = append(kept, entry)
		}
	}
	return kept
}

// interned does for managedFields what the package unique does for comparable values. Like the table of that package it
// is global, and only the use of memory depends on what it holds.
var interned = lru.New(128)

// intern returns an equal slice that another object already has, or else entries.
func intern(entries []metav1.ManagedFieldsEntry) []metav1.ManagedFieldsEntry {
	var text strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&text, "%q %s %q %q %s\n", e.Manager, e.Operation, e.Subresource, e.APIVersion, e.FieldsV1.GetRawBytes())
	}
	key := text.String()
	if shared, found := interned.Get(key); found {
		return shared.([]metav1.ManagedFieldsEntry)
	}
	if len(key) <= maxRememberedBytes {
		interned.Add(key, entries)
	}
	return entries
}
