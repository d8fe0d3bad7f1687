// Package metrics defines the Prometheus metrics of a manager. The metrics of informers are defined
// separately, in pkg/informer/metrics.
//
// # Add a metric
//
// Choose the file according to what the metric describes, and copy an existing metric in that file:
//
//	process.go     the process: its version, the leader election and the canary
//	controller.go  events that are counted or timed when they happen, such as a reconcile
//	queue.go       the state of a controller's queue, which is read at each scrape
//	objects.go     the objects in a controller's cache, which are counted at each scrape
//	requests.go    requests to an API server
//
// You do not need to register a metric that you add to an existing Collect function or to
// NewRecorder. Test the metric in the manager's metrics_test.go, and list it in
// docs/reference/operate.md.
//
// # Limits
//
// These metrics are exported for every controller of a manager. For a metric that applies to only
// one controller, register a collector with Manager.Metrics instead. If the cluster's users control
// the values of a label, limit the number of distinct values. See objects.go for an example.
package metrics
