package v1

import (
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// BackupJobPrefix precedes the UID of a Backup in the name of its Job.
	BackupJobPrefix = "backup-"
	// BackupLabel is set on the Job of a Backup. Its value is the Backup's name.
	BackupLabel = "example.com/backup"
	// ResultFinalizer delays the deletion of a Job until its Backup has stored the result.
	ResultFinalizer = "example.com/result"
)

// Backup runs a Job once, and keeps the result. To try again, create another Backup.
//
// +genclient
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
// +kubebuilder:subresource:status
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63",message="metadata.name must have at most 63 characters"
type Backup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable: create another Backup"
	Spec BackupSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	Status BackupStatus `json:"status,omitempty"`
}

// BackupList is a list of Backups.
//
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
type BackupList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Backup `json:"items"`
}

// BackupSpec describes the work of a Backup.
type BackupSpec struct {
	// deadlineSeconds is how long the Job can take, including the time until its pod starts.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	DeadlineSeconds int64 `json:"deadlineSeconds"`
}

// BackupStatus is the observed state of a Backup.
type BackupStatus struct {
	// observedGeneration is the generation that this status describes.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// conditions describe the progress of the Backup. Finished is True when the Job has ended, and
	// Ready is True if the Job has succeeded.
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:items:XValidation:rule="dyn(self.lastTransitionTime) != null",message="lastTransitionTime must be a valid date-time"
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// JobName returns the name that package job gives the Backup's Job.
func (b *Backup) JobName() string { return BackupJobPrefix + string(b.UID) }

// Job returns the Backup's Job, without the metadata that package job adds. Its command stands in
// for a backup tool.
func (b *Backup) Job() *batchv1.Job {
	return &batchv1.Job{
		Spec: batchv1.JobSpec{
			ActiveDeadlineSeconds: new(b.Spec.DeadlineSeconds),
			BackoffLimit:          new(int32(0)),
			Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{
				RestartPolicy: corev1.RestartPolicyNever,
				Containers:    []corev1.Container{{Name: "backup", Image: "busybox", Command: []string{"true"}}},
			}},
		},
	}
}
