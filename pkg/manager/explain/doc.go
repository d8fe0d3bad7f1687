// Package explain serves debug endpoints that tell why an object does not converge. The endpoints
// run inside the controller's process. They return a short text for a terminal, and a live web page
// that shows the controller's informers, queue and workers.
//
// A manager (see package manager) serves the endpoints on its debug address. A program without a
// manager serves them like this:
//
//	handler, err := explain.NewHandler(config, elector, monitor)
//	remove, err := handler.Add(explain.Target{
//		Resource: nodes.Resource(), Queue: queue, Informers: scope.Informers(),
//	})
//	err = http.ListenAndServe("localhost:8082", handler)
//
// A change to an object passes through a pipeline of stages: the watch, the cache, the queue, a
// worker, and finally the object's status. An explanation names the first stage that has a problem.
// It consists of a verdict (such as converged, retrying or blocked), the cause, and advice on what
// to do next.
//
// Error messages and condition messages can contain text that a tenant wrote. Such a message is
// escaped, truncated and shown only as the cause. The advice is never copied from a message.
//
// # Reading order
//
//	handler.go   serves the endpoints
//	select.go    finds the controllers that a request refers to
//	view.go      gives access to one controller and its cached objects
//	snapshot.go  copies the state of a controller's informers and queue
//	live.go      compares a cached object with the API server
//	pods.go      looks for problems in an object's pods
//	diagnose.go  derives the verdict, the cause and the advice
//	explain.go   builds the response of /debug/explain, with a line for each stage
//	queue.go     builds the response of /debug/queue
//	usage.go     adds up the worker time of each namespace and key
//	pipeline.go  builds the response of /debug/pipeline, which page.html displays
//
// # Limits
//
//   - The endpoints have no authentication, so listen only on localhost.
//   - Only these conditions are interpreted: Ready, Progressing (or Reconciling), and Degraded (or
//     Stalled). An object without a Ready condition counts as converged once its reconcile
//     succeeds.
//   - An object's pods are found by its status.selector, and only the first 500 pods are examined.
//     Restarts and evictions in the last 10 minutes are shown, but do not change the verdict. The
//     limits of package podstatus apply.
//   - To explain an object, the handler also queries the API server. These queries need permission
//     to get the object, to list pods and to get the Leases of other shards. If a query fails, the
//     response says so.
//   - The object list on the web page does not query the API server. For each controller, it reuses
//     the query results of up to 1,000 recently explained objects.
package explain
