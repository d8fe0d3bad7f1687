// Package explain serves debug endpoints that tell why an object does not converge. The endpoints
// run inside the controller's process. They return a short text for a terminal, and a live web page
// that shows the controller's informers, queue and workers.
//
// A manager serves the endpoints on its debug address. Any other program serves them like this,
// and gets the Target from runner.Runner.ExplainTarget if it uses a Runner:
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
// to do next. An object whose key has waited for a worker for a minute is never converged.
//
// Error messages and condition messages can contain text that a tenant wrote. Such a message is
// escaped, truncated and shown only as the cause. The advice is never copied from a message.
//
// # Limits
//
//   - The endpoints have no authentication, so listen only on localhost.
//   - Only these conditions are interpreted: Ready, Progressing (or Reconciling), Degraded (or
//     Stalled), and the CheckFailing and Finished that package status writes. An object without a
//     Ready condition counts as converged once its reconcile succeeds.
//   - An object's pods are found by its status.selector, and only the first 500 pods are examined.
//     Restarts and evictions in the last 10 minutes are shown, but do not change the verdict. The
//     limits of pkg/internal/podstatus apply.
//   - To explain an object, the handler also queries the API server. These queries need permission
//     to get and list the objects, to list pods and to get the Leases of other shards. If a query
//     fails, the response says so. For many objects, it lists their namespaces, as far as that is
//     cheaper than single reads. It does not repeat a kind of query that has timed out.
//   - The object list on the web page does not query the API server. For each controller, it reuses
//     the problems that queries have found for up to 1,000 recently explained objects.
package explain
