// Package controller provides a workqueue and workers that call a [ReconcileFunc] for every object
// that changes. Create a [Queue], register its event handlers with your informers, and call
// [Queue.Run]:
//
//	queue := controller.NewQueue("webapp", controller.Options{})
//	webApps.AddEventHandler(queue.EnqueueSelf().IgnoreStatusUpdates())
//	deployments.AddEventHandler(queue.EnqueueOwner(kind, webApps.GetIndexer()))
//	err := queue.Run(ctx, reconcile)
//
// The queue holds keys. A key is the namespace and name of an object to reconcile. The queue is
// built on client-go's typed workqueue and works with any informer. It adds priorities, fairness
// between namespaces, a backoff of at most 30 seconds by default, and the detection of hot loops.
// docs/guides/tune-the-queue.md explains how to tune it.
//
// # How long a key can wait
//
// Priorities divide the workers' time by their shares, and within a priority namespaces divide it
// equally, except that a namespace with more queued keys than the average weighs that much more.
// A whole reconcile counts against its namespace, and at most 10 seconds of it against its
// priority. No key starves. Retries and requeues have the lowest priority. With three or more
// workers, one namespace never gets the last worker. Options.Order replaces all of these rules.
// docs/reference/queue.md says what this order costs, and how to simulate your load.
//
// # Limits
//
//   - An event enqueues its key immediately, even during backoff. The exceptions are batched
//     events (see [EventHandler.Batch]), the events that result from the reconciles of a key that
//     is suspected of a hot loop (see [Loop]), and the events that wait for a [RetryAfter].
//   - Hot loops are detected only if the controller uses the Queue's event handlers, Run or
//     ProcessNextItem, and [RecordWrites]. docs/reference/queue.md lists the loops that are not
//     detected.
//   - A reconcile that never returns blocks its own key until the process exits.
//   - A running reconcile is never interrupted for another key. Options.WorkersPerNamespace limits
//     one namespace, but slow keys that are cluster-scoped or in two namespaces can occupy all
//     workers. Even a key with High priority then waits until a worker is free.
//   - A priority whose reconciles take longer than 10 seconds gets more than its share of the time.
//   - The queue forgets the time that a namespace has used once the namespace has no more keys.
//   - Keys with the same namespace and priority are processed first in, first out, even if some of
//     them are slow. All cluster-scoped keys count as one namespace.
package controller
