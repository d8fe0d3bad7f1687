// Package revision answers one question: which fields of a Deployment's pod template were applied
// in an earlier revision?
//
// The managedFields cannot tell, because kubectl rollout undo becomes the manager of every field
// that it writes back. But Kubernetes copies the annotations of a Deployment to each revision, and
// an undo restores them. [Record] therefore returns a list of the applied fields that is short
// enough for an annotation, and [Select] reads that list.
package revision

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child/internal/removal"
)

// A record is the base64 of the sorted checksums of its paths. Deployments store records, so
// neither this format nor the checksum of a path may change.

const checksumBytes = 4

// TemplatePath is the path of a Deployment's pod template.
var TemplatePath = fieldpath.MakePathOrDie("spec", "template")

// Record returns the record of all maps, fields and list items in a pod template. It returns "" if
// there are more than limit.
func Record(template map[string]any, limit int) string {
	checksums := appendChecksums(make([]uint32, 0, 64), 0, "", template)
	if len(checksums) > limit {
		return ""
	}
	slices.Sort(checksums)
	data := make([]byte, 0, checksumBytes*len(checksums))
	for _, checksum := range checksums {
		data = binary.BigEndian.AppendUint32(data, checksum)
	}
	return base64.RawStdEncoding.EncodeToString(data)
}

// appendChecksums appends the checksum of each path below value. parent is the checksum of the path
// of value, and name is the last field in that path.
func appendChecksums(checksums []uint32, parent uint32, name string, value any) []uint32 {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			checksum := extend(parent, name)
			checksums = appendChecksums(append(checksums, checksum), checksum, name, field)
		}
	case []any:
		for _, item := range value {
			fields, _ := item.(map[string]any)
			if key, found := fields[removal.KeyField(name, fields)]; found {
				checksum := extend(parent, fmt.Sprint(key))
				checksums = appendChecksums(append(checksums, checksum), checksum, "", item)
			}
		}
	}
	return checksums
}

// extend returns the checksum of a path from its last element and the checksum of its parent. It
// equals crc32.Update, which would allocate for each element.
func extend(parent uint32, element string) uint32 {
	checksum := ^parent
	for _, b := range []byte("/" + element) {
		checksum = crc32.IEEETable[byte(checksum)^b] ^ (checksum >> 8)
	}
	return ^checksum
}

// Select returns the paths in fields that record lists. All paths must begin with TemplatePath.
func Select(record string, fields *fieldpath.Set) *fieldpath.Set {
	data, _ := base64.RawStdEncoding.DecodeString(record) // a damaged record lists fewer paths
	recorded := map[uint32]bool{}
	for ; len(data) >= checksumBytes; data = data[checksumBytes:] {
		recorded[binary.BigEndian.Uint32(data)] = true
	}
	selected := fieldpath.NewSet()
	for path := range fields.All() {
		if recorded[checksumOf(path[len(TemplatePath):])] {
			selected.Insert(path)
		}
	}
	return selected
}

func checksumOf(path fieldpath.Path) (checksum uint32) {
	var name string
	for _, element := range path {
		switch {
		case element.FieldName != nil:
			name = *element.FieldName
			checksum = extend(checksum, name)
		case element.Key != nil:
			key := removal.KeyFieldsOf(element)
			checksum = extend(checksum, fmt.Sprint(key[removal.KeyField(name, key)]))
		}
	}
	return checksum
}
