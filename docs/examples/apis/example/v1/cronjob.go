package v1

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// SlotLabel is on each Job of a CronJob. Its value is the Unix time for which the Job was scheduled.
const SlotLabel = "example.com/slot"

// CronJob creates a Job at a fixed interval. It does not catch up on missed slots.
//
// +genclient
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
// +kubebuilder:subresource:status
type CronJob struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   CronJobSpec   `json:"spec"`
	Status CronJobStatus `json:"status,omitempty"`
}

// CronJobList is a list of CronJobs.
//
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
type CronJobList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CronJob `json:"items"`
}

// CronJobSpec is the desired state of a CronJob.
type CronJobSpec struct {
	// every is the interval, such as 10m. It is not validated, so that the example can show a terminal error.
	Every string `json:"every"`
	// history is the number of finished Jobs to keep.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	History int32 `json:"history,omitempty"`
}

// CronJobStatus is the observed state of a CronJob.
type CronJobStatus struct {
	// active is the number of unfinished Jobs.
	Active int32 `json:"active,omitempty"`
	// lastSlot is the Unix time for which the latest Job was scheduled.
	LastSlot int64 `json:"lastSlot,omitempty"`
}

// Plan is what a reconcile of a CronJob has to do.
//
// +k8s:deepcopy-gen=false
type Plan struct {
	Create *batchv1.Job   // nil if the current slot has had its Job
	Delete []*batchv1.Job // finished Jobs beyond spec.history
	Status CronJobStatus
	Next   time.Duration // until the next slot
}

// Plan compares the CronJob's Jobs with its schedule. It fails if spec.every is invalid.
func (c *CronJob) Plan(jobs []*batchv1.Job, now time.Time) (Plan, error) {
	every, err := time.ParseDuration(c.Spec.Every)
	if err != nil || every < time.Second {
		return Plan{}, fmt.Errorf("spec.every: %.32q is not a duration of at least 1s, such as 10m", c.Spec.Every)
	}
	due := now.Truncate(every)
	plan := Plan{Status: CronJobStatus{LastSlot: c.Status.LastSlot}, Next: due.Add(every).Sub(now)}

	var kept int32
	newestFirst := func(a, b *batchv1.Job) int { return cmp.Compare(slot(b), slot(a)) }
	for _, job := range slices.SortedFunc(slices.Values(jobs), newestFirst) {
		plan.Status.LastSlot = max(plan.Status.LastSlot, slot(job))
		switch {
		case job.Status.Succeeded+job.Status.Failed == 0: // a Job has one attempt
			plan.Status.Active++
		case job.DeletionTimestamp != nil: // it is no part of the history any more
		case kept < c.Spec.History:
			kept++
		default:
			plan.Delete = append(plan.Delete, job)
		}
	}
	if due.Unix() > plan.Status.LastSlot {
		plan.Create = c.job(due)
		plan.Status.LastSlot = due.Unix() // the Job may be deleted before a later reconcile sees it
	}
	return plan, nil
}

// slot returns the value of a Job's SlotLabel, or 0 if that is missing or invalid.
func slot(job *batchv1.Job) int64 {
	seconds, _ := strconv.ParseInt(job.Labels[SlotLabel], 10, 64)
	return seconds
}

// jobName is the same for every attempt to create the Job of a slot, so the API server accepts only one of them. It has
// at most 63 characters. The UID tells apart CronJobs whose names are truncated or reused.
func (c *CronJob) jobName(due time.Time) string {
	prefix := strings.TrimSuffix(fmt.Sprintf("%.43s", c.Name), ".") // a name may not have ".-"
	return fmt.Sprintf("%s-%.8s-%d", prefix, c.UID, due.Unix())
}

func (c *CronJob) job(due time.Time) *batchv1.Job {
	return &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Name:   c.jobName(due),
			Labels: map[string]string{SlotLabel: strconv.FormatInt(due.Unix(), 10)},
		},
		Spec: batchv1.JobSpec{
			BackoffLimit: new(int32(0)),
			Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{
				RestartPolicy: corev1.RestartPolicyNever,
				Containers:    []corev1.Container{{Name: "job", Image: "busybox", Command: []string{"date"}}},
			}},
		},
	}
}
