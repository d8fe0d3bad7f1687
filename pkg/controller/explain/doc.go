// Package explain says why an object does not converge, from inside its controller: as a few lines for a terminal, and
// as a live page of the whole pipeline. A manager serves it on its debug address. Without one:
//
//	handler, err := explain.NewHandler(config, elector, factory.Monitor())
//	handler.Add(explain.Controller{Resource: nodes.Resource(), Queue: queue, Informers: scope.Informers()})
//	err = http.ListenAndServe("localhost:8082", handler)
//
// A change passes the watch, the cache, the queue and a worker, and ends in the status. An explanation names the first of these
// stages that has a problem.
//
// Messages of errors and conditions may contain a tenant's words. They are escaped, truncated and shown as the cause.
// The advice is always this package's own, and is never taken from a message.
//
// # Reading order
//
//	handler.go   the endpoints, and select.go which controller a request means
//	snapshot.go  what the process knows, and live.go and pods.go what only the API server knows
//	diagnose.go  the verdict, its cause and the advice, from those two
//	explain.go   /debug/explain: the verdict on one object, with a line for each stage
//	queue.go     /debug/queue, and usage.go who has used the workers
//	pipeline.go  /debug/pipeline: the data of page.html
//
// # Limits
//
//   - There is no authentication, so listen on localhost.
//   - A status is interpreted by the conditions Ready, Progressing or Reconciling, and Degraded or Stalled. An object without
//     Ready has converged once its reconcile has succeeded.
//   - Pods are found by status.selector, and only the first 500 are examined. Their restarts and evictions of the last
//     10 minutes are shown, within the limits of package podstatus, but do not change the verdict.
//   - The live checks need the permissions to get the object, to list pods and to get the Leases of other shards. The response
//     says when one has failed. They run only for an object that is explained, and the page's list reflects the latest 1,000
//     of their results.
package explain
