package child

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

const (
	// hashAnnotation holds the hash of the configuration that was last applied.
	hashAnnotation = "steadwatch.tejo.dev/applied-hash"

	// generationAnnotation holds "UID/generation" of the owner for which a child was last written.
	// The annotation is not part of the hash, so a new generation alone causes no write.
	generationAnnotation = "steadwatch.tejo.dev/owner-generation"
)

func hashOf(o metav1.Object) string { return o.GetAnnotations()[hashAnnotation] }

func shardOf(o metav1.Object) string { return o.GetLabels()[informer.ShardLabel] }

func setAnnotation(o *unstructured.Unstructured, name, value string) {
	_ = unstructured.SetNestedField(o.Object, value, "metadata", "annotations", name) // normalize has checked that these are maps
}

// recordGeneration sets the generationAnnotation.
func recordGeneration(child *unstructured.Unstructured, owner metav1.Object) {
	setAnnotation(child, generationAnnotation, fmt.Sprintf("%s/%d", owner.GetUID(), owner.GetGeneration()))
}
