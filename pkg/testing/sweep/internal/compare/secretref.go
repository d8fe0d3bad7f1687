package compare

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// shortestReference is the length below which a value can equal a Secret's value by chance.
const shortestReference = 8

// Digests returns the usual spellings of the SHA-256 of value.
func Digests(value []byte) []string {
	sum := sha256.Sum256(value)
	return []string{fmt.Sprintf("%x", sum), fmt.Sprintf("%X", sum), base64.StdEncoding.EncodeToString(sum[:])}
}

// secretReferences maps each value that a Secret has had, and its digests, to a placeholder. A
// random password in an external item is then the same in all runs, unless the Secret has another
// password. versions must be sorted oldest first.
func secretReferences(versions []*unstructured.Unstructured, n *Normalizer) map[string]string {
	latest := map[types.UID]*unstructured.Unstructured{}
	for _, secret := range versions {
		latest[secret.GetUID()] = secret
	}
	references := map[string]string{}
	for _, secret := range versions {
		prefix := "<former value of "
		if latest[secret.GetUID()] == secret && !n.isDeleted(secret) {
			prefix = "<value of "
		}
		data, _, _ := unstructured.NestedStringMap(secret.Object, "data") // data is optional
		for key, encoded := range data {
			value, _ := base64.StdEncoding.DecodeString(encoded) // validated by the API server
			if len(value) < shortestReference {
				continue
			}
			// max prefers a current value, and picks the same of several keys in every run.
			for _, form := range append(Digests(value), string(value)) {
				references[form] = max(references[form], prefix+n.NameOf(secret)+" "+key+">")
			}
		}
	}
	return references
}
