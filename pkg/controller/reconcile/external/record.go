package external

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Record is what the controller has stored about the object's resource outside the cluster.
type Record struct {
	// uid is the UID of the object that this record describes. The record of another object, as
	// after a restore, is ignored.
	UID types.UID `json:"uid,omitempty"`
	// id is the ID of the resource.
	ID string `json:"id,omitempty"`
	// lastWrite is the time of the latest call that might have created or changed the resource.
	// +optional
	// +kubebuilder:validation:XValidation:rule="dyn(self) != null",message="lastWrite must be a valid date-time"
	LastWrite metav1.Time `json:"lastWrite,omitzero"`
}

// DeepCopyInto copies r into out. Generated code calls it.
func (r *Record) DeepCopyInto(out *Record) { *out = *r }
