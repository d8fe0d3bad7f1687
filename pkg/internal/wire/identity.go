package wire

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// These are the protobuf tags of an object's metadata, and of the fields within the metadata.
const (
	tagMetadata        = 1<<3 | lengthDelimited
	tagName            = 1<<3 | lengthDelimited
	tagNamespace       = 3<<3 | lengthDelimited
	tagUID             = 5<<3 | lengthDelimited
	tagResourceVersion = 6<<3 | lengthDelimited
)

// Identity is a PartialObjectMetadata that decodes only the namespace, the name, the UID and the
// resourceVersion from protobuf. Decoding all the metadata of a list, including the managedFields,
// would produce almost as much garbage as the cache has data.
type Identity struct {
	metav1.PartialObjectMetadata `json:",inline"`
}

// Unmarshal decodes the protobuf form of an object of any kind.
func (i *Identity) Unmarshal(object []byte) error {
	metadata, err := findField(object, tagMetadata)
	text := func(tag uint64) string {
		content, fieldErr := findField(metadata, tag)
		err = cmp.Or(err, fieldErr)
		return string(content)
	}
	i.Namespace = text(tagNamespace)
	i.Name = text(tagName)
	i.UID = types.UID(text(tagUID))
	i.ResourceVersion = text(tagResourceVersion)
	return err
}
