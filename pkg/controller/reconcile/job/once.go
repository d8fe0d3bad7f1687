package job

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	batchclient "k8s.io/client-go/kubernetes/typed/batch/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// Options holds the names by which a Once finds its Jobs and its records. The names must never
// change, and no other controller may use the label or the finalizer.
type Options struct {
	// Prefix, such as "backup-", precedes the owner's UID in the name of the Job. It has at most 27
	// characters.
	Prefix string
	// Label, such as "example.com/backup", is set on each Job, with the owner's name as its value.
	// The record is the owner's annotation "example.com/backup-HASH". Label is required.
	Label string
	// Finalizer, such as "example.com/result", keeps a Job until its result is stored. It is
	// required.
	Finalizer string
	// Namespace is the namespace of the Jobs of cluster-scoped owners, for which it is required.
	// Leave it empty for namespaced owners, whose Jobs run in the owner's namespace.
	Namespace string
}

// Once runs one Job for each owner of one kind. It needs the verbs get and patch on the owners, and
// the verbs get, list, watch, create and patch on Jobs. It is safe for concurrent use.
type Once[O informer.Type] struct {
	options     Options
	owners      *shared.Informer[O]
	ownerClient func(namespace string) child.Client[O]
	jobs        *child.Set[*batchv1.Job]
	jobClient   batchclient.JobsGetter
}

// byOwner is the name of the index that looks up Jobs by the key of their owner. It follows the
// label, so it includes orphaned Jobs, and the Jobs of an earlier owner with the same key.
const byOwner = "job.owner"

// NewOnce requests the informer for the Jobs from the scope of the owners, and adds the event
// handlers. owner is the result of child.NewOwner for owners and queue. ownerClient is a method of
// a clientset, or the result of child.ClusterScoped or child.Dynamic.
//
// Scope.Err reports invalid options. runner.New and Manager.Add call it.
func NewOnce[O informer.Type, C child.Client[O]](owners *shared.Informer[O], queue *controller.Queue, owner child.Owner,
	ownerClient func(namespace string) C, jobClient batchclient.JobsGetter, o Options) *Once[O] {
	owners.Scope().AddError(o.validate())
	indexers := cache.Indexers{byOwner: func(job any) ([]string, error) { return []string{o.ownerKey(job.(metav1.Object)).String()}, nil }}
	// The informer is not sharded, because a Job keeps its shard label when its owner moves.
	jobs := child.NewSet(owner, batchv1.SchemeGroupVersion.WithResource("jobs"), jobClient.Jobs,
		child.Options{Informer: shared.Options{Namespace: o.Namespace, LabelSelector: o.Label, Indexers: indexers}})
	// The Set follows owner references, but an orphaned Job must lose its finalizer too.
	jobs.Informer().AddEventHandler(queue.EnqueueMapped(func(job metav1.Object) []cache.ObjectName {
		return []cache.ObjectName{o.ownerKey(job)}
	}))
	// A backup tool writes the old status after it has created the owner, and that status can say
	// Running. The controller's own handler usually ignores status updates.
	owners.AddEventHandler(queue.EnqueueSelf().Filter(func(before, after metav1.Object) bool {
		return statusfield.ReportedPhase(status.Conditions(before)) != statusfield.ReportedPhase(status.Conditions(after))
	}))
	return &Once[O]{
		options:     o,
		owners:      owners,
		ownerClient: func(namespace string) child.Client[O] { return ownerClient(namespace) },
		jobs:        jobs,
		jobClient:   jobClient,
	}
}

// Wrap returns the function to run as the controller's Reconcile. That function calls reconcile,
// and then removes the finalizer from each Job of the key whose result no owner waits for. It does
// so whatever reconcile returns, so reconcile can return early if the owner is gone.
func (r *Once[O]) Wrap(reconcile func(context.Context, cache.ObjectName, RunFunc[O]) (controller.Result, error)) controller.ReconcileFunc {
	return func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		result, err := reconcile(ctx, key, r.run)
		return result, errors.Join(err, r.release(ctx, key))
	}
}

func (o Options) validate() error {
	check := func(field, value string, problems []string) error {
		if len(problems) == 0 {
			return nil
		}
		return fmt.Errorf("job.NewOnce: Options.%s %q gives an invalid name: %s", field, value, strings.Join(problems, ", "))
	}
	owner := &metav1.ObjectMeta{UID: "00000000-0000-0000-0000-000000000000"}
	return errors.Join(
		check("Prefix", o.Prefix, validation.IsDNS1123Label(o.jobName(owner))),
		check("Label", o.Label, validation.IsQualifiedName(o.recordKey(owner))),
		check("Finalizer", o.Finalizer, validation.IsQualifiedName(o.Finalizer)),
	)
}

func (o Options) jobName(owner metav1.Object) string { return o.Prefix + string(owner.GetUID()) }

// recordKey returns the key of the annotation that records that the work of owner has started. The
// key depends on the owner's name, so that a copy under another name is new work. It does not
// depend on the namespace, because a backup can be restored into another namespace.
func (o Options) recordKey(owner metav1.Object) string {
	return fmt.Sprintf("%s-%.4x", o.Label, sha256.Sum256([]byte(owner.GetName())))
}

// ownerKey returns the key of the owner that the label of job names.
func (o Options) ownerKey(job metav1.Object) cache.ObjectName {
	key := cache.ObjectName{Name: job.GetLabels()[o.Label]}
	if o.Namespace == "" {
		key.Namespace = job.GetNamespace()
	}
	return key
}

// jobsOf returns the cached Jobs whose label names the owner with the given key.
func (r *Once[O]) jobsOf(key cache.ObjectName) (jobs []*batchv1.Job) {
	// This fails only if the informer has invalid options, which Scope.Err reports.
	indexed, _ := r.jobs.Informer().GetIndexer().ByIndex(byOwner, key.String())
	for _, job := range indexed {
		jobs = append(jobs, job.(*batchv1.Job))
	}
	return jobs
}
