// Package job runs a Job at most once for an object, which is called the Job's owner.
//
//	// In the controller's constructor:
//	once := job.NewOnce(backups, queue, owner, custom.ExampleV1().Backups, kube.BatchV1(), options)
//	return manager.Controller{Primary: backups, Reconcile: once.Wrap(reconcile)}, nil
//
//	// In reconcile, which receives run as its third argument:
//	backup, state, err := run(ctx, backup, desiredJob(backup))
//	// Store state with status.Update, also if err is not nil.
//
// Three things keep the work from running twice, or from losing its result:
//
//   - The name of the Job contains the owner's UID, so the API server rejects a second Job.
//   - A finalizer keeps the Job until the owner's status holds the result.
//   - An annotation of the owner records that the work has started. This record outlasts the Job,
//     and a backup of the owner includes it.
//
// [RunFunc] lists the outcomes. For an owner that runs more than one Job in its life, use package
// child together with [StateOf] and [HasEnded]. docs/guides/jobs.md has both recipes.
//
// # Limits
//
// An owner that is created again without its record is new work. That happens if the owner comes
// from Git, or from a backup that is older than the record. A Job that a backup tool restores runs
// by itself. Kubernetes can start the pod of one Job twice, for example after a node has failed.
//
// If an owner moves to another shard while the request that creates its Job is delayed, only the
// Job of the new shard makes that request fail. With shards, keep finished Jobs for some minutes.
//
// A Job that loses its label gets it back only while its owner waits for the result. Otherwise the
// Job is out of sight, and keeps its finalizer.
//
// The status cannot show a missing permission to list or watch, because no reconcile runs then.
// It cannot show an error of a finished owner either. Such an error only fails the reconcile.
//
// The name of an owner must fit into a label, which holds 63 characters. The owners' informer must
// keep their annotations and their status.
package job
