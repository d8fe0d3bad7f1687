// Package manager runs controllers in a process. It provides leader election, sharding, health
// probes, metrics, Events, a debug page and graceful shutdown. It rejects writes while the process
// is not the leader. It also runs a canary, which writes a Lease periodically to test that watches
// still deliver events. The package is optional.
//
//	options := manager.NewOptions("example", flag.CommandLine)
//	err := manager.InitProcess(options, flag.CommandLine)
//	m, err := manager.New(options)
//	client, err := kubernetes.NewForConfig(m.Config)
//	err = m.Add(ctx, "node", controller.Options{}, setUp) // see SetupFunc
//	err = m.Run(ctx)
//
// Controllers, background tasks and additional clusters can be added from any goroutine, before or
// after Run is called. See docs/guides/platforms.md for examples.
//
// Every replica runs the informers, so that a standby (a replica that is not the leader) can take
// over with warm caches. Only the leader calls event handlers, reconciles objects and runs tasks.
//
// The caches of a standby can lag behind the writes of the previous leader. A new leader therefore
// confirms each cache before using it, which means that it checks with a consistent read that the
// cache is up to date. This check has no timeout. Keys that need an unconfirmed cache wait, while
// all other keys are reconciled.
//
// # Reading order
//
// A Manager only connects four parts: the state of the process, the controllers, the clusters and
// the HTTP servers. Each part owns its data, and no part refers to the Manager. The first files
// hold the settings:
//
//	options.go        declares the Options, and derives shards, queue options and client configs
//	flags.go          binds the Options to flags
//	process.go        parses the command line, and sets up the log and the memory limit
//	validate.go       validates the Options
//
// The parts are built from these files:
//
//	connection.go     closes the connection when a request for a Lease fails
//	lease.go          creates the leader election (see internal/election) and the canary
//	events.go         sends Events while Run is running
//	registry.go       keeps the names of controllers and clusters unique
//
// These files hold the parts:
//
//	state.go          processState tracks whether the process is started, leading or stopping
//	controller.go     holds the scope, the queue and the informers of one controller
//	pause.go          skips the objects that are paused by an annotation
//	stalls.go         reports the changes that a controller ignores
//	workers.go        starts and cancels the reconciles of one controller
//	controllerset.go  controllerSet adds, runs and removes the controllers
//	cluster.go        holds the factory and the connections of one cluster
//	clusterset.go     clusterSet starts, activates and stops the informers of all clusters
//	probes.go         holds the checks of /healthz and /readyz
//	servers.go        serverSet runs the HTTP servers
//
// The last files connect the parts:
//
//	metrics.go        collects the metrics of the parts; internal/metrics says how to add a metric
//	manager.go        declares the Manager, and its built-in liveness and readiness checks
//	run.go            Run starts the parts, leads, and shuts the parts down
//	new.go            New creates the parts
//
// # Limits
//
//   - The leader check for writes and the request metrics apply only to clients that are built from
//     Manager.Config or from the Factory of an added cluster. They do not apply to calls to other
//     systems. Every request other than GET counts as a write. A standby therefore needs another
//     client for a TokenReview, but is not prevented from an exec over a WebSocket.
//   - The prefix steadwatch_ of the metrics cannot be changed, so that the same alerts and
//     dashboard work for every controller.
//   - The connection of Manager.Config stays open for 90 seconds after its last request, even after
//     Run returns.
//   - The Manager closes its connection when a request for a Lease fails. If Options.Config sets a
//     Transport, that also affects the other users of the Transport.
package manager
