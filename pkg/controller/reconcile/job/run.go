package job

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
	"github.com/steadwatch/steadwatch/pkg/internal/testmode"
)

// RunFunc creates a copy of desired, unless the work of owner has started. It sets the name, the
// namespace, the label and the finalizer. It never deletes a Job, and never changes a Job's spec.
// Call it in every reconcile of an owner that is not being deleted.
//
// It returns the owner to pass to status.Update, which is never nil, and the State to store. The
// State also reports the error, if there is one. The first row that fits decides:
//
//	the status holds a result                        the zero State, which keeps the result
//	the Job has ended, or is being deleted           Succeeded or Failed
//	the Job is suspended, or waits to fail           Waiting
//	the Job waits to succeed                         Progressing
//	the Job exists                                   Running
//	the record names the Job, which is gone          Failed
//	another record or Running, as after a restore    Waiting, and no Job is created
//	an earlier owner's Job has not ended             Waiting, until it has
//	anything else                                    the Job is created, and then recorded
//
// An owner that has a Job or a result, but no record, gets the record. After that, a finished owner
// costs no request. The error is child.ErrOwnerStale if a read shows that owner is out of date.
type RunFunc[O informer.Type] func(ctx context.Context, owner O, desired *batchv1.Job) (O, status.State, error)

func (r *Once[O]) run(ctx context.Context, owner O, desired *batchv1.Job) (O, status.State, error) {
	if status.IsFinished(owner) {
		recorded, err := r.record(ctx, owner)
		return recorded, status.State{}, err
	}
	job, absence, err := r.ensureJob(ctx, owner, desired)
	if err != nil {
		return owner, status.FromError(err), err
	}
	if job == nil {
		return owner, absence, nil
	}
	// Until the record is written, the Job and its finalizer prevent a second run.
	recorded, err := r.record(ctx, owner)
	state, isResult := workOf(job)
	if err != nil && !isResult {
		state = status.FromError(err)
	}
	return recorded, state, err
}

// ensureJob returns the Job of owner, and creates it if the work can start. If there is no Job and
// no error, the State says why.
func (r *Once[O]) ensureJob(ctx context.Context, owner O, desired *batchv1.Job) (_ *batchv1.Job, none status.State, _ error) {
	key := cache.NewObjectName(cmp.Or(r.options.Namespace, owner.GetNamespace()), r.options.jobName(owner))
	if err := r.checkArguments(owner, desired, key); err != nil {
		return nil, none, controller.TerminalError(err)
	}
	job, err := r.jobs.Informer().Get(key)
	switch {
	case err == nil && job.Labels[r.options.Label] == owner.GetName():
		return job, none, nil
	case err != nil && !apierrors.IsNotFound(err):
		return nil, none, err
	}

	// The owner is read before the Job. A Job that is missing after its record was seen is gone.
	live, err := r.confirm(ctx, owner)
	if err != nil {
		return nil, none, err
	}
	if job, err := r.label(ctx, key, owner); !apierrors.IsNotFound(err) {
		return job, none, err
	}
	if absence := r.reasonNotToStart(live); absence != none {
		return nil, absence, nil
	}

	job = desired.DeepCopy()
	job.Namespace, job.Name = key.Namespace, key.Name
	metav1.SetMetaDataLabel(&job.ObjectMeta, r.options.Label, owner.GetName())
	if !slices.Contains(job.Finalizers, r.options.Finalizer) {
		job.Finalizers = append(job.Finalizers, r.options.Finalizer)
	}
	job, err = r.jobs.Create(ctx, owner, job)
	return job, none, err
}

// checkArguments returns an error if the caller has made a mistake. key is the key of the Job.
func (r *Once[O]) checkArguments(owner O, desired *batchv1.Job, key cache.ObjectName) error {
	switch {
	case owner.GetDeletionTimestamp() != nil:
		return errors.New("the owner is being deleted")
	case (owner.GetNamespace() == "") == (r.options.Namespace == ""):
		return errors.New("set job.Options.Namespace if the owners are cluster-scoped, and only then")
	case cmp.Or(desired.Namespace, key.Namespace) != key.Namespace, cmp.Or(desired.Name, key.Name) != key.Name:
		return fmt.Errorf("the Job must be %v: leave its namespace and its name empty", key)
	}
	return nil
}

// confirm reads owner from the API server, because the cached owner might lack the record of a Job
// that is already gone. It returns ErrOwnerStale if the owner no longer wants the same Job from
// this shard. It ignores other changes, or a busy owner would never get its Job.
func (r *Once[O]) confirm(ctx context.Context, owner O) (none O, _ error) {
	live, err := r.ownerClient(owner.GetNamespace()).Get(ctx, owner.GetName(), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return none, fmt.Errorf("%w: it was deleted", child.ErrOwnerStale)
	case err != nil:
		return none, fmt.Errorf("check whether the Job has started: %w", err)
	case live.GetGeneration() != owner.GetGeneration(), !maps.Equal(live.GetLabels(), owner.GetLabels()),
		apis.IsPaused(live) != apis.IsPaused(owner), !r.awaits(live, r.options.jobName(owner)):
		return none, fmt.Errorf("%w: it has changed", child.ErrOwnerStale)
	}
	return live, nil
}

// label sets the label of the Job with the given key, and returns the Job or a NotFound error.
// Unlike a read, the patch brings a Job that has lost its label back into the cache. It also fails
// without the permission to remove the finalizer, at a time when the status can still show that.
func (r *Once[O]) label(ctx context.Context, key cache.ObjectName, owner O) (*batchv1.Job, error) {
	patch := mergePatch(metav1.ObjectMeta{Labels: map[string]string{r.options.Label: owner.GetName()}})
	job, err := r.jobClient.Jobs(key.Namespace).Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		return nil, fmt.Errorf("look for the Job: %w", err)
	}
	return job, nil
}

// reasonNotToStart returns the State for an owner without a Job, or the zero State if its Job can
// be created.
func (r *Once[O]) reasonNotToStart(owner O) status.State {
	name, key := r.options.jobName(owner), r.options.recordKey(owner)
	recorded := owner.GetAnnotations()[key]
	if recorded == name {
		return status.Failed("JobLost", "the Job "+name+" is gone, and its result is unknown")
	}
	if recorded != "" || statusfield.WorkOf(status.Conditions(owner)).Phase != "" {
		// This is not final, because a backup tool might still restore the result.
		return status.Waiting("AlreadyStarted", "the work had started before this object was restored or copied, and its result is "+
			"unknown. To run it again, create the object again, with no status and no annotation "+key)
	}
	for _, earlier := range r.jobsOf(cache.MetaObjectToName(owner)) {
		if !HasEnded(earlier) {
			return status.Waiting("EarlierJobRunning", "the Job "+earlier.Name+" of an earlier object with this name has not ended")
		}
	}
	return status.State{}
}

// record writes the record to owner, unless it has one, and returns the owner. It keeps the record
// of another UID. If it fails, it returns owner itself.
func (r *Once[O]) record(ctx context.Context, owner O) (O, error) {
	key := r.options.recordKey(owner)
	if owner.GetAnnotations()[key] != "" {
		return owner, nil
	}
	patch := mergePatch(metav1.ObjectMeta{
		ResourceVersion: owner.GetResourceVersion(),
		Annotations:     map[string]string{key: r.options.jobName(owner)},
	})
	patched, err := r.ownerClient(owner.GetNamespace()).Patch(ctx, owner.GetName(), types.MergePatchType, patch, metav1.PatchOptions{})
	testmode.ReportUpdate(ctx, owner, patched, err)
	if err != nil {
		return owner, fmt.Errorf("record that the Job has started: %w", err)
	}
	return patched, nil
}

// mergePatch returns a patch that sets the fields of metadata that are not empty.
func mergePatch(metadata metav1.ObjectMeta) []byte {
	patch, _ := json.Marshal(metav1.PartialObjectMetadata{ObjectMeta: metadata}) // cannot fail
	return patch
}
