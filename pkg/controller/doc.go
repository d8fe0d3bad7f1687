// Package controller provides a workqueue and workers that call a [ReconcileFunc] for every object
// that changes. Create a [Queue], register its event handlers with your informers, and call
// [Queue.Run]:
//
//	queue := controller.NewQueue("webapp", controller.Options{})
//	webApps.AddEventHandler(queue.EnqueueSelf())
//	deployments.AddEventHandler(queue.EnqueueOwner(kind, webApps.GetIndexer()))
//	err := queue.Run(ctx, reconcile)
//
// The queue holds keys. A key is the namespace and name of an object to reconcile. The queue is
// built on client-go's typed workqueue and works with any informer. It adds priorities, fairness
// between namespaces, a backoff of at most 30 seconds by default, and the detection of hot loops.
// docs/queue.md explains how to tune it.
//
// # Reading order
//
// Each file uses only the files above it. To follow a key from its event to its retry, start with
// handlers.go, and continue with queue.go, tracker.go and worker.go.
//
//	priority.go      declares the priorities
//	pause.go         recognizes a paused object
//	trigger.go       describes an event, including the changed fields (internal/fielddiff)
//	outcome.go       describes a finished reconcile, and a hot loop
//	errors.go        classifies the error of a reconcile
//	entry.go         describes the state of a key
//	ratelimiter.go   decides when a failed key is retried
//	writes.go        records a reconcile's writes, to detect hot loops (internal/hotloop)
//	tracker.go       tracks the state of each key, and picks the next key (internal/fairqueue)
//	queue.go         adds keys to client-go's workqueue
//	statusupdate.go  recognizes an update that changes only the status
//	handlers.go      maps an informer's event to keys and a priority, and batches events
//	worker.go        reconciles a key and decides whether to requeue it
//
// # Limits
//
//   - An event enqueues its key immediately, even during backoff. The exceptions are batched
//     events (see [Queue.Batch]), and the events that result from the reconciles of a key that is
//     suspected of a hot loop (see [Loop]).
//   - Hot loops are detected only if the controller uses the Queue's event handlers, Run or
//     ProcessNextItem, and [RecordWrites]. docs/queue.md lists the loops that are not detected.
//   - A reconcile that never returns blocks its own key until the process exits.
//   - A running reconcile is never interrupted for another key. One namespace leaves a worker free
//     (see Options.WorkersPerNamespace), but slow keys that are cluster-scoped or in two namespaces
//     can occupy all workers. Even a key with High priority then waits until a worker is free.
//   - Keys with the same namespace and priority are processed first in, first out, even if some of
//     them are slow. All cluster-scoped keys count as one namespace.
package controller
