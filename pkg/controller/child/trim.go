package child

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/lru"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// sharedManagedFields is how many different managedFields a Trimmer remembers.
const sharedManagedFields = 128

// Trimmer makes cached children smaller. It is safe for concurrent use.
type Trimmer struct {
	recent *lru.Cache // from the text of managedFields to the slice that all children with that text share
}

// NewTrimmer returns a Trimmer. Keep one for each child informer, or for all of a controller.
func NewTrimmer() *Trimmer {
	return &Trimmer{recent: lru.New(sharedManagedFields)}
}

// TrimMetadata drops the annotations and managedFields that Apply does not read. Call it from the Transform of a child
// informer to save memory. For the core, apps and batch groups, the Transform may also drop everything outside of the
// metadata that is not in Set.Retain. It must not modify the resulting managedFields, which objects share. Never pass a
// trimmed object to a client's Update.
func (t *Trimmer) TrimMetadata(o informer.Object) {
	o.SetManagedFields(t.intern(trimManagedFields(o)))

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
			entry.Time, entry.FieldsV1 = nil, withoutOwnerUID(entry.FieldsV1, controller.UID)
			kept = append(kept, entry)
		}
	}
	return kept
}

// withoutOwnerUID returns fields with an empty UID in the key of one owner reference, or unchanged if there is no such key.
// The key itself stays, or the list would look atomic, and Apply would miss the loss of a configured owner reference.
//
// It reads only as far as that key. Parsing and encoding all fields would make TrimMetadata five times as slow.
func withoutOwnerUID(fields *metav1.FieldsV1, uid types.UID) *metav1.FieldsV1 {
	data := fields.GetRawBytes()
	decoder := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true)) // the check would allocate
	var start, end int64
	for _, key := range []string{"f:metadata", "f:ownerReferences", `k:{"uid":"` + string(uid) + `"}`} {
		var found bool
		if start, end, found = findKey(decoder, key); !found {
			return fields
		}
	}
	return metav1.NewFieldsV1(string(data[:start]) + strconv.Quote(`k:{"uid":""}`) + string(data[end:]))
}

// findKey reads the JSON object that is next in decoder up to key, and returns the offsets of that key with its quotes.
// The value of the key is then next. In invalid JSON, nothing is found.
func findKey(decoder *jsontext.Decoder, key string) (start, end int64, found bool) {
	if token, err := decoder.ReadToken(); err != nil || token.Kind() != '{' {
		return 0, 0, false
	}
	for decoder.PeekKind() == '"' {
		quoted, err := decoder.ReadValue()
		if err != nil {
			break
		}
		if name, err := jsontext.AppendUnquote(nil, quoted); err == nil && string(name) == key {
			return decoder.InputOffset() - int64(len(quoted)), decoder.InputOffset(), true
		}
		if err := decoder.SkipValue(); err != nil {
			break
		}
	}
	return 0, 0, false
}

// intern returns an equal slice that another object already has, or else entries.
func (t *Trimmer) intern(entries []metav1.ManagedFieldsEntry) []metav1.ManagedFieldsEntry {
	var text strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&text, "%q %s %q %q %s\n", e.Manager, e.Operation, e.Subresource, e.APIVersion, e.FieldsV1.GetRawBytes())
	}
	key := text.String()
	if shared, found := t.recent.Get(key); found {
		return shared.([]metav1.ManagedFieldsEntry)
	}
	if len(key) <= maxRememberedBytes {
		t.recent.Add(key, entries)
	}
	return entries
}
