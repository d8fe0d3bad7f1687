// Package external has the rules that give an object exactly one resource in a system outside the
// cluster, such as a cloud API. The calls to that system and the flow of Reconcile stay yours.
//
//   - [Identity] names an object in a way that survives a restore from a backup.
//   - A [Tracker] finds the resource of an object in a system that makes up IDs and whose reads
//     lag behind its writes.
//   - [EnsurePassword] rotates a password without publishing one that does not work yet.
//
// Reconcile uses a Tracker like this:
//
//	db, found, err := tracker.Find(ctx, db)
//	switch {
//	case err != nil: // report it in the status
//	case found.Wait > 0: // requeue after that time, and leave the status as it is
//	case found.ID == "":
//		db, err = tracker.Write(ctx, db, create)
//	case found.NeedsTags: // or the resource differs from the spec
//		db, err = tracker.Write(ctx, db, update)
//	}
//
// All functions and methods are safe for concurrent use on different objects.
//
// # Limits
//
// Nothing in a cluster tells a restore from a clone. An object takes over the resource of any
// earlier object with the same identity, so whoever reuses the name of an installation declares the
// old cluster dead. The same holds for an object that reuses the name of one whose finalizer was
// removed by hand.
//
// A restored object that is deleted before it has written its UID to the resource leaves that
// resource behind.
//
// The finalizer and the Record are written after the search, and only to the version of the object
// that was passed to Find. An object that changes during every search therefore makes no progress.
package external
