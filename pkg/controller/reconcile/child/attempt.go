package child

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child/internal/managedfields"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child/internal/removal"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// createOnly is a resourceVersion that no object has. An apply request with this resourceVersion
// can create an object, but cannot update one. The API server ignores the resourceVersion if the
// object does not exist, and otherwise returns a Conflict.
const createOnly = "1"

// attempt is one attempt of Apply to create or write a child. It reads the child and the owner from
// the API server at most once each, and takes these steps until one fails or leaves nothing to do:
//
//  1. run looks up the child, and creates it if it is missing (create.go).
//  2. converge checks that the owner controls the child (adopt.go) and is not stale (stale.go).
//  3. If the configuration is unchanged, revert continues only for drift (drift.go) that is not in
//     backoff (revert.go).
//  4. write adds the fields that must stay (retain.go, families.go), and sends the request. In a
//     workload or a Service, it first takes over other writers' fields that must go (takeover.go).
type attempt[T informer.Type] struct {
	set          *Set[T]
	owner        metav1.Object
	confirmOwner func() error
	desired      *unstructured.Unstructured // write completes it to the body of the request
	values       secretValues
	lastDryRun   dryRun // of this or an earlier attempt of the same call

	current   T
	ownership *managedfields.Ownership // of current
	isLive    bool                     // current comes from the API server, so it is not trimmed
}

// run creates or writes the child. It returns a Conflict if it has decided on a stale child.
func (a *attempt[T]) run(ctx context.Context, bypassCache bool) (none T, _ error) {
	s := a.set
	a.values = s.valuesOf(a.desired)
	cached, err := s.cached.Get(cache.MetaObjectToName(a.desired))
	if bypassCache || (err == nil && (needsLiveCheck(cached, a.owner) || a.lacksInput(cached))) {
		err = a.readLive(ctx)
	} else if err == nil {
		err = a.setCurrent(cached)
	} else if !apierrors.IsNotFound(err) {
		err = fmt.Errorf("get %v %s: %w", s.resource, a.desired.GetName(), err)
	}
	if apierrors.IsNotFound(err) {
		if err := s.setOwner(a.desired, a.owner); err != nil {
			return none, err
		}
		recordTemplate(a.desired)
		a.desired.SetResourceVersion(createOnly)
		return s.create(ctx, a.owner, func() (T, error) { return a.send(ctx) })
	}
	if err != nil {
		return none, err
	}
	isOrphan := !metav1.IsControlledBy(a.current, a.owner)
	child, err := a.converge(ctx)
	if err != nil {
		return none, err
	}
	if isOrphan {
		s.reportAdoption(ctx, a.owner, child)
	}
	return s.nameOwner(ctx, a.owner, child), nil
}

// lacksInput reports whether a Transform may have dropped something from the cached child that
// Apply needs: the managedFields, which say which values to retain, or the values of a Secret.
func (a *attempt[T]) lacksInput(cached T) bool {
	lacksManagedFields := len(a.set.options.Retain) > 0 && len(cached.GetManagedFields()) == 0
	return lacksManagedFields || a.values.needsRead(cached)
}

// readLive makes the child on the API server the current child, unless the attempt has read it.
func (a *attempt[T]) readLive(ctx context.Context) error {
	if a.isLive {
		return nil
	}
	live, err := a.set.getLive(ctx, a.desired)
	if err != nil {
		return fmt.Errorf("get %v %s: %w", a.set.resource, a.desired.GetName(), err)
	}
	a.isLive = true
	return a.setCurrent(live)
}

func (a *attempt[T]) setCurrent(child T) (err error) {
	a.current = child
	a.ownership, err = a.set.parser.OwnershipOf(child)
	return err
}

// converge writes the existing child, unless it is up to date.
func (a *attempt[T]) converge(ctx context.Context) (none T, _ error) {
	s := a.set
	if err := s.checkControl(a.current, a.owner, a.confirmOwner, metav1.ManagedFieldsOperationApply); err != nil {
		return none, err
	}
	if err := s.checkOwner(a.owner, a.current, a.confirmOwner); err != nil {
		return none, err
	}
	if err := s.checkNotTerminating(a.current); err != nil {
		return none, err
	}
	// If the Set no longer owns the hash, another writer has changed it. That is drift, and not a
	// new configuration.
	hasNewHash := a.ownership.Ours.Has(hashPath) && hashOf(a.current) != hashOf(a.desired)
	changedValues, hasNewValues := a.values.compare(a.current, a.ownership.Ours)
	if hasNewHash || hasNewValues {
		s.revertLimiter.Forget(a.current.GetUID())
		return a.write(ctx)
	}
	return a.revert(ctx, changedValues)
}

// write applies the configuration to the existing child, with the owner's metadata and the fields
// in Options.Retain. Each request has preconditions, so it fails if the checked child is stale.
func (a *attempt[T]) write(ctx context.Context) (none T, _ error) {
	if err := a.set.setOwner(a.desired, a.owner); err != nil {
		return none, err
	}
	// With only a resourceVersion and no UID, the request would recreate a deleted child.
	a.desired.SetUID(a.current.GetUID())
	a.desired.SetResourceVersion(a.current.GetResourceVersion())
	if err := a.addRetainedFields(ctx); err != nil {
		return none, err
	}
	if err := a.addSecondaryFamily(ctx); err != nil {
		return none, err
	}
	recordTemplate(a.desired)

	send := a.send
	if removal.HasRules(a.desired.GroupVersionKind().GroupKind()) {
		send = a.sendWithTakeover
	}
	child, err := send(ctx)
	// An apply cannot remove a shard label that another field manager set, so use a merge patch.
	if err == nil && shardOf(child) != shardOf(a.owner) {
		return a.set.patchMetadata(ctx, child, map[string]any{"labels": map[string]any{apis.ShardLabel: nil}})
	}
	return child, err
}

// send sends desired as a forced server-side apply request, and returns the resulting child.
func (a *attempt[T]) send(ctx context.Context) (T, error) {
	s := a.set
	// Behind an interface, a map is encoded without reflection, which saves allocations.
	data, _ := encode(new(any(a.desired.Object))) // cannot fail: it was decoded from JSON
	child, err := s.client(a.desired.GetNamespace()).Patch(ctx, a.desired.GetName(), types.ApplyPatchType, data, metav1.PatchOptions{
		FieldManager: s.owner.fieldManager,
		Force:        new(true),
		// With Ignore, the API server does not parse the body a second time to look for duplicate
		// keys. Server-side apply still rejects unknown fields.
		FieldValidation: metav1.FieldValidationIgnore,
	})
	if err == nil {
		klog.FromContext(ctx).V(2).Info("Applied child", "resource", s.resource.String(), "child", klog.KObj(child))
	}
	a.values.recordApply(a.desired, child, err)
	return child, err
}
