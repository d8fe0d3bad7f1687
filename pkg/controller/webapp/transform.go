package webapp

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// These transforms list what to keep rather than what to drop, because a tenant can make almost any field huge.

// contentHashKey is the only key of a cached ConfigMap.
const contentHashKey = "hash"

// hashConfigMap replaces the content of a ConfigMap with a hash. Changing how it is computed restarts pods on upgrade.
func hashConfigMap(o informer.Object) {
	m := o.(*corev1.ConfigMap)
	content, _ := json.Marshal([]any{m.Data, m.BinaryData}) // sorts the keys
	hash := sha256.Sum256(content)
	*m = corev1.ConfigMap{ObjectMeta: informer.Identity(m)}
	m.Data = map[string]string{contentHashKey: hex.EncodeToString(hash[:16])}
}

func trimDeployment(o informer.Object) {
	d := o.(*appsv1.Deployment)
	d.ObjectMeta = childMetadata(d)
	d.Spec = appsv1.DeploymentSpec{Replicas: d.Spec.Replicas, Paused: d.Spec.Paused}
	var conditions []appsv1.DeploymentCondition
	for _, c := range d.Status.Conditions {
		if len(d.OwnerReferences) > 0 && (c.Type == appsv1.DeploymentProgressing || c.Type == appsv1.DeploymentReplicaFailure) {
			conditions = append(conditions, c)
		}
	}
	d.Status.Conditions = conditions
}

func trimService(o informer.Object) {
	*o.(*corev1.Service) = corev1.Service{ObjectMeta: childMetadata(o)}
}

// childMetadata returns the metadata that child.Set reads, or only the identity if no WebApp controls o.
func childMetadata(o informer.Object) metav1.ObjectMeta {
	kept := informer.Identity(o)
	if ref := metav1.GetControllerOfNoCopy(o); ref != nil && ref.Kind == kind.Kind && ref.Name == o.GetName() {
		child.TrimMetadata(o)
		kept.Annotations, kept.ManagedFields = o.GetAnnotations(), o.GetManagedFields()
		kept.OwnerReferences = []metav1.OwnerReference{*ref}
	}
	if shard, found := o.GetLabels()[informer.ShardLabel]; found {
		kept.Labels = map[string]string{informer.ShardLabel: shard}
	}
	return kept
}
