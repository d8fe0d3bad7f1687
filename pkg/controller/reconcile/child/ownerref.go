package child

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// setNamespace defaults the namespace of child to the namespace of owner, or clears it if child is
// cluster-scoped. It returns a terminal error if child needs a namespace and has none, or if a
// namespaced owner would get a child outside its namespace. The garbage collector could not find
// the owner of such a child.
func (s *Set[T]) setNamespace(child, owner metav1.Object) error {
	_, clusterScoped := s.client(owner.GetNamespace()).(clusterScopedClient[T])
	switch {
	case clusterScoped && owner.GetNamespace() != "":
		return controller.TerminalError(fmt.Errorf("%v are cluster-scoped, so a namespaced %s cannot own them: "+
			"track them by a label, and delete them in a finalizer", s.cached, s.ownerKind.Kind))
	case clusterScoped:
		// Templates often set a namespace on cluster-scoped objects. The API server ignores it, but
		// a lookup in the cache would not.
		child.SetNamespace("")
	case child.GetNamespace() == "" && owner.GetNamespace() == "":
		return controller.TerminalError(fmt.Errorf("metadata.namespace of a child is required, because its owner has none: "+
			"set it, or use child.ClusterScoped if %v are cluster-scoped", s.cached))
	case child.GetNamespace() == "":
		child.SetNamespace(owner.GetNamespace())
	case owner.GetNamespace() != "" && child.GetNamespace() != owner.GetNamespace():
		return controller.TerminalError(fmt.Errorf("metadata.namespace of a child must be %q, the namespace of its owner: "+
			"track objects in other namespaces by a label", owner.GetNamespace()))
	}
	return nil
}

// setOwner adds a controller owner reference to child, and copies the shard label from owner if it
// is set.
func (s *Set[T]) setOwner(child, owner metav1.Object) {
	child.SetOwnerReferences(append(child.GetOwnerReferences(), *metav1.NewControllerRef(owner, s.ownerKind)))
	if shard := shardOf(owner); shard != "" {
		child.SetLabels(labels.Merge(child.GetLabels(), labels.Set{informer.ShardLabel: shard}))
	}
}

// refersToOtherOwnerVersion reports whether the controller reference of child uses a different API
// version than the owner kind that was passed to NewSet. Such a reference must be updated. If its
// version is no longer served, the garbage collector cannot look up the owner and never deletes the
// child.
func (s *Set[T]) refersToOtherOwnerVersion(child T) bool {
	ref := metav1.GetControllerOfNoCopy(child)
	return ref != nil && ref.APIVersion != s.ownerKind.GroupVersion().String()
}

// updateOwnerVersion patches child so that its reference to owner uses the API version that was
// passed to NewSet.
func (s *Set[T]) updateOwnerVersion(ctx context.Context, owner metav1.Object, child T) error {
	refs := slices.Clone(child.GetOwnerReferences())
	for i := range refs {
		if refs[i].UID == owner.GetUID() {
			refs[i].APIVersion = s.ownerKind.GroupVersion().String()
		}
	}
	_, err := s.patchMetadata(ctx, child, "ownerReferences", refs)
	return err
}
