package external

import (
	"crypto/sha256"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
)

// maxInstallationLength keeps an identity within the 63 characters that most systems accept.
const maxInstallationLength = 30

// Identity returns a name or a tag for the external resource of an object. The result is the name
// of the installation, a hyphen, and 32 hexadecimal digits. It stays the same if the object is
// restored with a new UID, and differs for another installation, resource, namespace or name.
//
// The administrator must choose the name of the installation. Give it no default, or two clusters
// would take over each other's resources.
func Identity(installation string, resource schema.GroupResource, object cache.ObjectName) string {
	hash := sha256.Sum256([]byte(resource.String() + "/" + object.Namespace + "/" + object.Name))
	return fmt.Sprintf("%s-%x", installation, hash[:16])
}

// Tags are the two values that a resource carries, to say which object it belongs to.
type Tags struct {
	// Identity is the object's [Identity]. It is empty for a resource that has only a UID so far.
	Identity string
	// UID is the UID of the object that has written the resource last.
	UID types.UID
}
