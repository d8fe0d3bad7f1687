// Package cached reads an object's metadata from the indexer of an informer.
package cached

import (
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// Object returns the cached object with the given key, or nil. For an undecodable object, it
// returns the error, which contains the object's current metadata. It ignores other errors.
func Object(indexer cache.KeyGetter, key cache.ObjectName) (o metav1.Object) {
	item, _, err := indexer.GetByKey(key.String())
	if !errors.As(err, &o) {
		o, _ = item.(metav1.Object)
	}
	return o
}
