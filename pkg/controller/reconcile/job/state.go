package job

import (
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// HasEnded reports whether job is Complete or Failed. Kubernetes sets these conditions only after
// the pods of the Job have stopped.
func HasEnded(job *batchv1.Job) bool {
	return condition(job, batchv1.JobComplete) != nil || condition(job, batchv1.JobFailed) != nil
}

// StateOf returns the State for an object that is Ready once job has succeeded. The State is never
// final, so it suits an object that runs more than one Job in its life. It is Degraded if the Job
// has failed, Waiting if the Job is being deleted, is suspended or waits to fail, and Progressing
// while the Job runs.
func StateOf(job *batchv1.Job) status.State {
	if job.DeletionTimestamp != nil {
		return status.Waiting("JobTerminating", describe(job, "is being deleted"))
	}
	return stateOf(job, status.Progressing, status.Ready, status.Degraded)
}

// workOf returns the State for an object whose only work is job, and whether the State is final.
func workOf(job *batchv1.Job) (_ status.State, isResult bool) {
	if job.DeletionTimestamp != nil && !HasEnded(job) {
		return status.Failed("JobDeleted", describe(job, "was deleted before it finished. Its pod might still run")), true
	}
	return stateOf(job, status.Running, status.Succeeded, status.Failed), HasEnded(job)
}

func stateOf(job *batchv1.Job, running, succeeded, failed func(reason, message string) status.State) status.State {
	failure, target := condition(job, batchv1.JobFailed), condition(job, batchv1.JobFailureTarget)
	switch {
	case condition(job, batchv1.JobComplete) != nil:
		return succeeded("Completed", describe(job, "has succeeded"))
	case failure != nil:
		return failed(failure.Reason, describe(job, "has failed: "+failure.Message))
	// The Job's deadline ends none of the next three cases, so they get a State that raises an
	// alert if it lasts. A pod on a lost node, for example, never stops.
	case target != nil:
		return status.Waiting("JobFailing", describe(job, "fails when its pods have stopped: "+target.Message))
	case condition(job, batchv1.JobSuccessCriteriaMet) != nil:
		return status.Progressing("JobCompleting", describe(job, "succeeds when its pods have stopped"))
	case job.Spec.Suspend != nil && *job.Spec.Suspend:
		return status.Waiting("JobSuspended", describe(job, "is suspended"))
	}
	return running("Running", describe(job, "has not finished yet"))
}

// condition returns the condition of job with the given type if it is True, and otherwise nil.
func condition(job *batchv1.Job, conditionType batchv1.JobConditionType) *batchv1.JobCondition {
	for _, c := range job.Status.Conditions {
		if c.Type == conditionType && c.Status == corev1.ConditionTrue {
			return &c
		}
	}
	return nil
}

func describe(job *batchv1.Job, predicate string) string {
	return "the Job " + job.Name + " " + predicate
}
