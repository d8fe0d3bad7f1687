package job

import (
	"context"
	"errors"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/cached"
)

// release removes the finalizer from the Jobs of the given key whose result no owner waits for.
func (r *Once[O]) release(ctx context.Context, key cache.ObjectName) error {
	var errs []error
	for _, job := range r.jobsOf(key) {
		if !slices.Contains(job.Finalizers, r.options.Finalizer) {
			continue
		}
		isAwaited, err := r.isAwaited(ctx, key, job)
		if err == nil && !isAwaited {
			err = finalizer.Remove(ctx, r.jobClient.Jobs(job.Namespace), job, r.options.Finalizer)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("release the Job %s: %w", job.Name, err))
		}
	}
	return errors.Join(errs...)
}

// isAwaited reports whether the owner with the given key waits for the result of job.
func (r *Once[O]) isAwaited(ctx context.Context, key cache.ObjectName, job *batchv1.Job) (bool, error) {
	// The Job's own owner decides even if it is stale or cannot be decoded. A result and a deletion
	// are final, and the event of either one enqueues the key again.
	if owner := cached.Object(r.owners.GetIndexer(), key); owner != nil && r.options.jobName(owner) == job.Name {
		return r.awaits(owner, job.Name), nil
	}
	if key.Name == "" { // the label of the Job is empty
		return false, nil
	}
	// The cache lacks the owners of other shards, and can lack a new owner.
	live, err := r.ownerClient(key.Namespace).Get(ctx, key.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return err == nil && r.awaits(live, job.Name), err
}

// awaits reports whether owner waits for the result of the named Job.
func (r *Once[O]) awaits(owner metav1.Object, jobName string) bool {
	return r.options.jobName(owner) == jobName && owner.GetDeletionTimestamp() == nil && !status.IsFinished(owner)
}
