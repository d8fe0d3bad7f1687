package child

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
)

// setNamespace defaults the namespace of child to the namespace of owner, or clears it if child is
// cluster-scoped. It returns a terminal error if child needs a namespace and has none, or if a
// namespaced owner would get a child outside its namespace. The garbage collector could not find
// the owner of such a child.
func (s *Set[T]) setNamespace(child, owner metav1.Object) error {
	switch {
	case s.isClusterScoped && owner.GetNamespace() != "":
		return controller.TerminalError(fmt.Errorf("%v are cluster-scoped, so a namespaced %s cannot own them: "+
			"track them by a label, and delete them in a finalizer", s.resource, s.owner.kind.Kind))
	case s.isClusterScoped:
		// Templates often set a namespace on cluster-scoped objects. The API server ignores it, but
		// a lookup in the cache would not.
		child.SetNamespace("")
	case child.GetNamespace() == "" && owner.GetNamespace() == "":
		return controller.TerminalError(fmt.Errorf("metadata.namespace of a child is required, because its owner has none: "+
			"set it, or use child.ClusterScoped if %v are cluster-scoped", s.resource))
	case child.GetNamespace() == "":
		child.SetNamespace(owner.GetNamespace())
	case owner.GetNamespace() != "" && child.GetNamespace() != owner.GetNamespace():
		return controller.TerminalError(fmt.Errorf("metadata.namespace of a child must be %q, the namespace of its owner: "+
			"track objects in other namespaces by a label", owner.GetNamespace()))
	}
	return nil
}

// setOwner adds a controller owner reference to child, and copies the shard label from owner if it
// is set. It returns a terminal error if the garbage collector or the informer would miss the
// child.
func (s *Set[T]) setOwner(child, owner metav1.Object) error {
	if err := s.owner.check(owner); err != nil {
		return err
	}
	addReference(child, metav1.NewControllerRef(owner, s.owner.kind))
	child.SetAnnotations(labels.Merge(child.GetAnnotations(), s.ownerAnnotations(owner)))
	if shard := shardOf(owner); shard != "" {
		child.SetLabels(labels.Merge(child.GetLabels(), labels.Set{apis.ShardLabel: shard}))
	}
	if s.selector != nil && !s.selector.Matches(labels.Set(child.GetLabels())) {
		return controller.TerminalError(fmt.Errorf("metadata.labels of %v %q must match the LabelSelector %q of their informer",
			s.resource, child.GetName(), s.selector))
	}
	return nil
}

// addReference appends a controller reference to the owner references of child. It fills the
// metadata of an unstructured child itself, because SetOwnerReferences allocates twice as often.
func addReference(child metav1.Object, ref *metav1.OwnerReference) {
	others := child.GetOwnerReferences()
	if u, ok := child.(*unstructured.Unstructured); ok && len(others) == 0 {
		if metadata, ok := u.Object["metadata"].(map[string]any); ok {
			metadata["ownerReferences"] = []any{map[string]any{"apiVersion": ref.APIVersion, "kind": ref.Kind,
				"name": ref.Name, "uid": string(ref.UID), "controller": true, "blockOwnerDeletion": true}}
			return
		}
	}
	child.SetOwnerReferences(append(others, *ref))
}

// refersToOtherOwnerVersion reports whether the controller reference of child uses a different API
// version than the owner kind that was passed to NewOwner. Such a reference must be updated. If its
// version is no longer served, the garbage collector cannot look up the owner and never deletes the
// child.
func (s *Set[T]) refersToOtherOwnerVersion(child T) bool {
	ref := metav1.GetControllerOfNoCopy(child)
	return ref != nil && ref.APIVersion != s.owner.kind.GroupVersion().String()
}

// updateOwnerVersion patches child so that its reference to owner uses the API version that was
// passed to NewOwner. The patch is a merge patch, which replaces all owner references. They are
// read from the API server, because a Transform can have dropped some from the cached child.
func (s *Set[T]) updateOwnerVersion(ctx context.Context, owner metav1.Object, child T) (none T, _ error) {
	live, err := s.getLive(ctx, child)
	if err != nil {
		return none, err
	}
	if !metav1.IsControlledBy(live, owner) {
		return none, apierrors.NewConflict(s.resource, child.GetName(), errors.New("its controller reference has changed"))
	}
	refs := live.GetOwnerReferences()
	for i := range refs {
		if refs[i].UID == owner.GetUID() {
			refs[i].APIVersion = s.owner.kind.GroupVersion().String()
		}
	}
	return s.patchMetadata(ctx, live, map[string]any{"ownerReferences": refs})
}
