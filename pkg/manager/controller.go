package manager

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/metrics"
	"github.com/steadwatch/steadwatch/pkg/manager/internal/stall"
)

// SetupFunc sets up a controller. It requests the controller's informers from the given scope, and
// adds event handlers that enqueue keys in the given queue. If it returns an error, Manager.Add
// releases the informers and returns that error.
//
// A key is reconciled only after all informers that the SetupFunc requested have synced for the
// key's namespace. After a change of leader, their caches must also be confirmed to be up to date
// (see [informer.Informer.Confirm]).
//
// A reconcile can request more informers from the scope. The Manager does not wait for these
// additional informers. Their listers return errors until they have synced.
type SetupFunc func(*shared.Scope, *controller.Queue) (Controller, error)

// Controller describes the controller that a [SetupFunc] has set up.
type Controller struct {
	// Primary is the informer for the kind that the controller reconciles. The debug endpoints and
	// the metrics about objects read its cache. To run the controller with --shard, the informer
	// must set shared.Options.Sharded. If it sets Fields, they must include status.conditions and
	// status.observedGeneration, as far as the kind has these fields.
	//
	// The Manager expects a reconcile for each generation of each primary object, and reports an
	// object as stalled if there is none. Leave Primary nil if the controller's keys are not the
	// names of objects, for example if it maps all objects to one key.
	Primary Primary
	// Reconcile is required.
	Reconcile controller.ReconcileFunc
	// Pausable lets users pause a primary object with the annotation steadwatch.tejo.dev/paused,
	// which the informer's Fields and Transform must keep. See [Controller.SkipPaused].
	//
	// Do not set it for a controller that enforces a policy. Everyone who can edit an object could
	// then hide the object from the controller.
	Pausable bool
}

// Validate returns an error if a field that c needs is nil, or if the option Fields of the primary
// informer leaves out a field that the Manager reads.
func (c Controller) Validate() error {
	switch {
	case c.Reconcile == nil:
		return errors.New("the SetupFunc returned a nil reconcile function")
	case c.Pausable && c.Primary == nil:
		return errors.New("Controller.Pausable needs an informer to read the annotation from: set Controller.Primary")
	case c.Primary == nil:
		return nil
	}
	return stall.CheckFields(c.Primary.Informers(), c.Pausable)
}

// Primary contains the methods of *shared.Informer that do not depend on the type of its objects.
type Primary interface {
	Resource() schema.GroupVersionResource
	Options() shared.Options
	Scope() *shared.Scope
	Informers() []*informer.Informer
	AddEventHandler(cache.ResourceEventHandler)
}

// managedController holds a controller that was added to a Manager. Its fields do not change after
// Manager.Add returns, except for hasSynced.
type managedController struct {
	*registration // holds the name and the context that were passed to Add

	scope         *shared.Scope
	endScope      context.CancelFunc
	queue         *controller.Queue
	reconcileFunc controller.ReconcileFunc
	metrics       *metrics.Recorder
	progress      *stall.ReconcileLog

	// required lists the informers that must sync before a key is reconciled. The primary informers
	// come first, followed by the other informers that the SetupFunc requested.
	required []*informer.Informer
	// primary lists the informers for the reconciled kind, one for each watched namespace.
	primary []*informer.Informer
	// otherShards lists the informers for the objects of other shards. It is nil unless this
	// process is the default shard.
	otherShards []*informer.Informer

	// isPausable is Controller.Pausable.
	isPausable bool
	// isInitial is true if the controller was added before Run. The process is not ready until all
	// such controllers have synced.
	isInitial bool
	// hasSynced becomes true when the caches sync for the first time, and then stays true.
	hasSynced atomic.Bool
}

func newManagedController(ctx context.Context, name string, o controller.Options, factory *shared.Factory) *managedController {
	c := &managedController{
		registration: newRegistration(ctx, name),
		metrics:      metrics.NewRecorder(name),
		progress:     stall.NewReconcileLog(),
	}
	// The scope does not end with ctx, because the informers must keep running until the last
	// reconcile returns.
	scopeCtx, endScope := context.WithCancel(context.WithoutCancel(ctx))
	c.scope, c.endScope = factory.NewScope(scopeCtx), endScope
	c.queue = controller.NewQueue(name, c.metrics.Instrument(o))
	return c
}

// setUp calls the controller's SetupFunc, validates its result, and adds what the Manager does
// around each reconcile. It returns the primary informer.
func (c *managedController) setUp(setup SetupFunc, options *Options, events record.EventRecorder) (Primary, error) {
	described, err := setup(c.scope, c.queue)
	if err != nil {
		return nil, err
	}
	primary := described.Primary
	if primary != nil {
		c.primary = primary.Informers()
	}
	// The primary informers come first, because package explain reads the first informers that it
	// finds for a resource. The primary informers can belong to a different scope than c.scope.
	secondary := slices.DeleteFunc(c.scope.Informers(), func(i *informer.Informer) bool { return slices.Contains(c.primary, i) })
	c.required = slices.Concat(c.primary, secondary)
	if err := c.validate(described, options.isNamedShard()); err != nil {
		return nil, err
	}

	described.Reconcile = c.recordProgress(described.Reconcile)
	c.reconcileFunc, c.isPausable = described.SkipPaused(c.name, events), described.Pausable
	if c.isPausable {
		primary.AddEventHandler(c.pauseHandler())
	}
	if primary != nil {
		c.otherShards = watchOtherShards(primary, options.Shard)
		primary.AddEventHandler(c.metrics.ConvergenceHandler(c.isPausable))
	}
	return primary, nil
}

// validate checks the result of the controller's SetupFunc, including the informers that it
// requested. It returns all problems as one joined error.
func (c *managedController) validate(described Controller, isNamedShard bool) error {
	primary, errs := described.Primary, []error{c.scope.Err(), c.queue.Validate(), described.Validate()}
	// If the primary informer was requested from another scope and is invalid, only that scope
	// reports the error.
	if primary != nil && len(c.primary) == 0 && c.scope.Err() == nil {
		errs = append(errs, primary.Scope().Err())
	}
	if isNamedShard && (primary == nil || !primary.Options().Sharded) {
		err := errors.New("--shard requires a primary informer with Options.Sharded; otherwise every shard would reconcile every object")
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// release releases the informers and event handlers of the controller, and shuts down its queue.
func (c *managedController) release() {
	c.endScope()
	c.queue.ShutDown()
}

// syncError returns nil if the controller's caches have synced for at least one namespace.
// Otherwise it returns an error that names a cache that is not ready. One namespace is enough,
// because a deleted namespace or a missing RoleBinding must not block the other namespaces or a
// rollout of this process.
func (c *managedController) syncError() error {
	for _, i := range c.required {
		if i.Namespace() != corev1.NamespaceAll && informer.SyncError(i.Namespace(), c.required...) == nil {
			return nil
		}
	}
	return informer.SyncError(corev1.NamespaceAll, c.required...)
}

// canStart reports whether the leader can start the workers of the controller. The caches must be
// synced, and the event handlers must have enqueued the initial list. The caches are checked even
// if they synced earlier, because a newly elected leader must first verify that they are up to
// date.
func (c *managedController) canStart() bool {
	return c.syncError() == nil && c.scope.HandlersHaveSynced()
}

// checkReadiness is the controller's check for /readyz. It returns an error until the caches have
// synced for the first time, and always returns nil after that.
func (c *managedController) checkReadiness() error {
	if c.hasSynced.Load() {
		return nil
	}
	return c.syncError()
}

// watchOtherShards returns informers for the objects that have a shard label and therefore belong
// to other shards. The informers cache only the identity and the shard label of each object. They
// let the default shard (the process without --shard) report objects whose shard is not running.
//
// watchOtherShards returns nil if shard is not empty or if primary does not set Options.Sharded.
func watchOtherShards(primary Primary, shard string) []*informer.Informer {
	requested := primary.Options()
	if shard != "" || !requested.Sharded {
		return nil
	}
	o := shared.Options{
		Namespace:     requested.Namespace,
		LabelSelector: strings.TrimPrefix(requested.LabelSelector+","+apis.ShardLabel, ","),
		FieldSelector: requested.FieldSelector,
		Optional:      requested.Optional,
		Transform:     keepShardLabel,
	}
	if primary.Informers()[0].Namespace() == metav1.NamespaceAll {
		return shared.ClusterWide[*metav1.PartialObjectMetadata](primary.Scope(), primary.Resource(), o).Informers()
	}
	return shared.Namespaced[*metav1.PartialObjectMetadata](primary.Scope(), primary.Resource(), o).Informers()
}

func keepShardLabel(o informer.Object) {
	kept := informer.Identity(o)
	kept.Labels = map[string]string{apis.ShardLabel: o.GetLabels()[apis.ShardLabel]}
	o.(*metav1.PartialObjectMetadata).ObjectMeta = kept
}
