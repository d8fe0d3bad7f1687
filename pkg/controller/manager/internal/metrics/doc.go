// Package metrics defines the Prometheus metrics of a manager, except those of informers, which are in pkg/informer/metrics.
//
// # Add a metric
//
// Choose the file by what the metric describes, and copy a neighbor:
//
//	process.go     the process: its version, the election, the canary
//	controller.go  something that happens, and is counted or timed then: a reconcile, an object that becomes Ready
//	queue.go       the state of a controller's queue, which is read at each scrape
//	objects.go     the objects in a controller's cache, which are counted at each scrape
//	requests.go    requests to an API server
//
// A metric that is added to an existing Collect function or to NewController needs no registration. Test it in the manager's
// metrics_test.go, and list it in docs/operate.md.
//
// # Limits
//
// Every controller on a manager gets these metrics. For one that only a single controller has, register a collector with
// Manager.Metrics instead. If tenants choose the values of a label, bound their number, as objects.go does.
package metrics
