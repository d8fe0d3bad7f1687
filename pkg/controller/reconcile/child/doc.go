// Package child manages the objects that a controller creates on behalf of another object. These
// objects are called children, and the other object is their owner. Every child has a controller
// owner reference, so the garbage collector deletes the child when its owner is deleted.
//
//	// In the controller's constructor:
//	owner := child.NewOwner(foos, "Foo", queue, events, "my-controller")
//	deployments := child.NewSet(owner, resource, kube.AppsV1().Deployments, child.Options{})
//
//	// In Reconcile:
//	deployment, err := deployments.Apply(ctx, foo, desiredDeployment(foo))
//
// Use [Set.Apply] for a child that must be kept up to date with its owner, and [Set.Create] for a
// child that is written only once. Use [Set.Prune] to delete the children that are no longer
// needed.
//
// For kinds that are known only at run time, pass [Dynamic] to NewSet and [Unstructured] to Apply.
// See docs/guides/children.md for recipes, such as a Secret that is generated once.
//
// # Mutually exclusive fields
//
// Apply removes a field of another writer only if a configured field excludes it, and only in a
// Deployment, StatefulSet, DaemonSet, ReplicaSet, CronJob or Service:
//
//	Configured                             Removed
//	a handler of a probe or a hook         the other handlers
//	a source of a volume or a variable     the other sources, unless they are deprecated
//	subPath or subPathExpr                 the other of the two
//	the type of a strategy or a profile    rollingUpdate or localhostProfile, if the type forbids it
//	rollingUpdate or localhostProfile      a type that forbids it
//	a port                                 a port with the same name, and a Service's unnamed port
//
// # Stale owners
//
// The owner usually comes from a cache, so it can be stale. A Set suspects that the owner is stale
// in these cases:
//
//   - A child was applied for a later generation of the owner.
//   - A child is in a different shard than the owner.
//   - A child was deleted after the Set created it.
//   - Another writer has changed a child, perhaps after pausing its owner.
//
// The Set then reads the owner from the API server, by calling Refresh on the owner's informer. If
// the owner is indeed stale, the Set returns [ErrOwnerStale]. If the read fails, the Set still
// creates a missing child.
//
// # Permissions
//
// In addition to list and watch, a Set needs these RBAC verbs on the children:
//
//   - Apply needs get, create and patch.
//   - Create needs create. It needs get and patch to adopt a child, and otherwise returns an error.
//   - Prune and Delete need delete. Without get, Prune returns a Conflict while the cached child
//     is stale.
//   - After the API version of the owners changes, Create and Prune need get and patch.
//
// If the admission plugin OwnerReferencesPermissionEnforcement is enabled, a Set needs update on
// the finalizers subresource of the owners. It then also needs delete on the children, to adopt a
// child or to update its owner reference.
//
// # Limits
//
//   - Only a cluster-scoped owner can have cluster-scoped children, or children in other
//     namespaces. For a namespaced owner, such a child causes a terminal error.
//   - As in the rest of Kubernetes, a controller reference makes an object a child. Everyone who
//     can write objects of the children's kind in any namespace can therefore add a child to a
//     cluster-scoped owner. Check the namespace before you trust a result of List.
//   - Apply removes only the fields that it has applied. If a child was written with a create or
//     an update request, its fields stay when they are no longer configured.
//     docs/guides/children.md shows how to transfer these fields to Apply.
//   - Only Apply, Create and Prune update an owner reference to a new API version. Keep serving the
//     old version until one of them has processed every child. Otherwise the garbage collector
//     never deletes the remaining children.
//   - Apply uses managedFields to detect drift (changes that other writers make to the configured
//     fields). If the informer uses informer.StripManagedFields, Apply sends a request on every
//     call, so use [NewTrimmer] instead. Apply does not revert the reordering of a list, or the
//     changes of a mutating webhook.
//   - A conflict outside the table above stays Invalid until a person resolves it. So does any
//     conflict in a typed child of more than 256 KiB.
//   - Apply returns Invalid for an existing object with more than 512 KiB of managedFields.
//   - Like any apply, Apply replaces an atomic list or map as a whole, and removes a list item that
//     is no longer configured together with the fields that other writers set in the item.
//   - Apply does not restore a configured empty list that another writer has removed.
//   - Apply does not restore a value that the API server itself has dropped, such as a Service's
//     sessionAffinityConfig while its sessionAffinity was None.
//   - Apply does not revert a key of a Secret that another writer has applied as stringData.
//   - Apply sends a request on every call if another writer owns a configured empty list, as after
//     a restore from a backup. Omit empty lists from the configuration.
//   - Apply stores a SHA-256 hash of the configuration in an annotation. Anyone who can read the
//     metadata of a Secret can use that hash to test guesses of the Secret's data.
//   - Apply slows down its reverts of a field that another writer keeps changing. It counts the
//     reverts in memory, so a restart resets the count. A writer that waits 10 minutes between
//     changes is reverted every time.
//   - Apply does not slow down when it recreates a child that another writer keeps deleting. The
//     controller's queue handles this case as a hot loop (see controller.Loop).
//   - If an owner is deleted and the cache does not show the deletion yet, each child can be
//     created one more time. The garbage collector then deletes that child. A Set remembers the
//     children that it created only for the 1,000 most recent owners.
//   - If another writer deletes a child, Apply considers the child up to date until the watch
//     delivers the deletion.
//   - Only Apply moves a child to its owner's new shard. If you rely on List or Prune for children
//     that you do not apply on every reconcile, do not set shared.Options.Sharded for their kind.
package child
