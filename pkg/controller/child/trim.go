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
	var kept []metav1.ManagedFieldsEntry
	var key strings.Builder
	for _, entry := range o.GetManagedFields() {
		if ref := metav1.GetControllerOfNoCopy(o); ref != nil && entry.Subresource != "status" {
			// Apply reads neither the time nor the key of the owner reference, in which all children differ.
			const uidKey = `k:{\"uid\":\"`
			fields := strings.Replace(entry.FieldsV1.GetRawString(), uidKey+string(ref.UID), uidKey, 1)
			entry.Time, entry.FieldsV1 = nil, metav1.NewFieldsV1(fields)
			kept = append(kept, entry)
			fmt.Fprintf(&key, "%q %s %q %q %s\n", entry.Manager, entry.Operation, entry.Subresource, entry.APIVersion, fields)
		}
	}
	o.SetManagedFields(memoize(trimmedEntries, key.String(), func() []metav1.ManagedFieldsEntry { return kept }))
	annotations := map[string]string{}
	for _, name := range []string{hashAnnotation, generationAnnotation} {
		if value, found := o.GetAnnotations()[name]; found {
			annotations[name] = value
		}
	}
	o.SetAnnotations(annotations)
}

// Most children of a kind have the same managedFields, so those are stored once and parsed once.
var trimmedEntries, parsedFields = lru.New(128), lru.New(32)

// memoize returns a recent result of compute for the same key. It does not retain large keys.
func memoize[V any](recent *lru.Cache, key string, compute func() V) V {
	if result, found := recent.Get(key); found {
		return result.(V)
	}
	result := compute()
	if len(key) <= 8<<10 {
		recent.Add(key, result)
	}
	return result
}
