package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/external"
)

const (
	// DatabaseFinalizer delays the deletion of a Database until its instance is deleted.
	DatabaseFinalizer = "example.com/database"
	// DatabaseLabel is set on the Secret of a Database, so that no other Secrets are cached.
	DatabaseLabel = "example.com/database"
)

// Database is an instance of a database in a cloud. Its password is in the Secret of the same name.
//
// +genclient
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
// +kubebuilder:subresource:status
type Database struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec DatabaseSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	Status DatabaseStatus `json:"status,omitempty"`
}

// DatabaseList is a list of Databases.
//
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
type DatabaseList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Database `json:"items"`
}

// DatabaseSpec is the desired state of a Database.
type DatabaseSpec struct {
	// region is where the instance runs.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="region is immutable: create another Database"
	Region string `json:"region"`
	// size is the name of the instance's size, such as small.
	Size string `json:"size"`
	// passwordVersion is any text. Change it to rotate the password.
	PasswordVersion string `json:"passwordVersion,omitempty"`
}

// DatabaseStatus is the observed state of a Database.
type DatabaseStatus struct {
	// observedGeneration is the generation that this status describes.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// conditions describe the current state of the Database. Ready is True when the instance
	// matches the spec, and the password in the Secret works.
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:items:XValidation:rule="dyn(self.lastTransitionTime) != null",message="lastTransitionTime must be a valid date-time"
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// instance identifies the instance in the cloud.
	// +optional
	Instance external.Record `json:"instance,omitzero"`
}
