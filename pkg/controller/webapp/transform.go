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
	content, _ := json.Marshal([]any{m.Data, m.BinaryData}) // sorts the keys, and cannot fail for strings and bytes
	hash := sha256.Sum256(content)
	*m = corev1.ConfigMap{ObjectMeta: informer.Identity(m)}
	m.Data = map[string]string{contentHashKey: hex.EncodeToString(hash[:16])}
}

// childTrimmer has the transforms for Deployments and Services.
type childTrimmer struct {
	metadata *child.Trimmer
}

// trimDeployment keeps what scale and rolloutState read. Only a child keeps conditions, because their messages can be long.
func (t childTrimmer) trimDeployment(o informer.Object) {
	d := o.(*appsv1.Deployment)
	var conditions []appsv1.DeploymentCondition
	for _, c := range d.Status.Conditions {
		if isChild(d) && (c.Type == appsv1.DeploymentProgressing || c.Type == appsv1.DeploymentReplicaFailure) {
			conditions = append(conditions, c)
		}
	}
	d.ObjectMeta = t.trimmedMetadata(d)
	d.Spec = appsv1.DeploymentSpec{Replicas: d.Spec.Replicas, Paused: d.Spec.Paused}
	d.Status.Conditions = conditions
}

// trimService keeps only metadata. Apply detects drift by the managedFields.
func (t childTrimmer) trimService(o informer.Object) {
	service := o.(*corev1.Service)
	*service = corev1.Service{ObjectMeta: t.trimmedMetadata(service)}
}

// isChild reports whether the WebApp of the same name controls o.
func isChild(o metav1.Object) bool {
	ref := metav1.GetControllerOfNoCopy(o)
	return ref != nil && ref.Kind == kind.Kind && ref.Name == o.GetName()
}

// trimmedMetadata returns the identity and the shard of o and, if it is a child, the metadata that child.Set reads. It modifies o.
func (t childTrimmer) trimmedMetadata(o informer.Object) metav1.ObjectMeta {
	kept := informer.Identity(o)
	if isChild(o) {
		t.metadata.TrimMetadata(o)
		kept.Annotations, kept.ManagedFields = o.GetAnnotations(), o.GetManagedFields()
		kept.OwnerReferences = []metav1.OwnerReference{*metav1.GetControllerOfNoCopy(o)}
	}
	if shard, found := o.GetLabels()[informer.ShardLabel]; found {
		kept.Labels = map[string]string{informer.ShardLabel: shard}
	}
	return kept
}
