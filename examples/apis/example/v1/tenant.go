package v1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
)

// BillingFinalizer delays the deletion of a Tenant until its billing account is closed.
const BillingFinalizer = "example.com/billing"

// Tenant represents a customer. The controller creates a ResourceQuota in each of
// the Tenant's namespaces, and opens an account in an external billing system.
//
// +genclient
// +genclient:nonNamespaced
// +kubebuilder:resource:scope=Cluster
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
// +kubebuilder:subresource:status
type Tenant struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec TenantSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	Status TenantStatus `json:"status,omitempty"`
}

// TenantList is a list of Tenants.
//
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
type TenantList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Tenant `json:"items"`
}

// TenantSpec is the desired state of a Tenant.
type TenantSpec struct {
	// namespaces is the list of namespaces in which to create a ResourceQuota. The namespaces must
	// already exist.
	Namespaces []string `json:"namespaces"`
	// pods is the maximum number of pods in each namespace.
	// +kubebuilder:validation:Minimum=0
	Pods int64 `json:"pods"`
}

// TenantStatus is the observed state of a Tenant.
type TenantStatus struct {
	// observedGeneration is the generation that this status describes.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// conditions describe the current state of the Tenant. Ready is True when the ResourceQuotas
	// and the billing account exist.
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:items:XValidation:rule="dyn(self.lastTransitionTime) != null",message="lastTransitionTime must be a valid date-time"
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// mayHaveAccount is true once the Tenant has had its finalizer, so that a finalizer that gets
	// lost returns even while the billing system is down.
	MayHaveAccount bool `json:"mayHaveAccount,omitempty"`
}

// Quota returns the Tenant's ResourceQuota for one namespace.
func (t *Tenant) Quota(namespace string) *corev1ac.ResourceQuotaApplyConfiguration {
	limits := corev1.ResourceList{corev1.ResourcePods: *resource.NewQuantity(t.Spec.Pods, resource.DecimalSI)}
	return corev1ac.ResourceQuota(t.Name, namespace).WithSpec(corev1ac.ResourceQuotaSpec().WithHard(limits))
}
