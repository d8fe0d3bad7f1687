// Package manager is the process around controllers: leader election with write fencing, the canary, shards, probes,
// metrics, Events, the debug page and graceful shutdown. It is optional, and uses only what other packages export.
//
//	options := manager.NewOptions("example", flag.CommandLine)
//	flag.Parse()
//	m, err := manager.New(options)
//	client, err := kubernetes.NewForConfig(m.Config)
//	err = m.Add(ctx, "node", controller.Options{}, setUp) // see SetupFunc
//	err = m.Run(ctx)
//
// Controllers, tasks and clusters can be added before and after Run, from any goroutine. docs/platforms.md shows how.
//
// Every replica runs the informers, so a standby takes over with warm caches. Only the leader calls event handlers,
// reconciles and runs tasks. A standby's caches may be behind what the previous leader has done, so a new leader uses
// each only after a consistent read has confirmed it. That has no timeout: keys that need such a cache wait, others run.
//
// # Reading order
//
// A Manager only connects four parts: the state of the process, the controllers, the clusters and
// the HTTP servers. Each part owns its state, and no part refers to the Manager. Each file uses
// only the files above it. The first files hold the settings:
//
//	options.go        declares the Options and their defaults
//	flags.go          binds the Options to flags
//	shard.go          derives the label selector and the Lease name of a shard
//	queue.go          chooses the rate limiter, the workers and the shares of each controller
//	validate.go       validates the Options
//	config.go         loads the kubeconfig
//
// The parts are built from these files:
//
//	connection.go     closes the connection of a failed request for a Lease
//	lease.go          creates the leader election (see internal/election) and the canary
//	events.go         sends Events while Run runs
//	wait.go           waits for channels and conditions
//	registry.go       gives each name to one controller or cluster at a time
//
// These files hold the parts:
//
//	state.go          processState tracks whether the process has started, leads or is stopping
//	controller.go     holds the scope, the queue and the informers of one controller
//	othershards.go    watches the objects that belong to other shards
//	pause.go          finds the objects that an annotation has paused
//	workers.go        starts and cancels the reconciles of one controller
//	controllerset.go  controllerSet adds, runs and removes the controllers
//	cluster.go        holds the factory and the connections of one cluster
//	clusterset.go     clusterSet starts, activates and stops the informers of all clusters
//	probes.go         serves the checks at /healthz and /readyz
//	servers.go        serverSet runs the HTTP servers
//
// The last files connect the parts:
//
//	metrics.go        collects the metrics of the parts; internal/metrics says how to add a metric
//	manager.go        declares the Manager, whose methods delegate to the parts
//	checks.go         lists the built-in liveness and readiness checks; add a new check here
//	run.go            Run starts the parts, leads, and shuts the parts down
//	new.go            New creates the parts
//
// # Limits
//
//   - The fence and the request metrics cover only clients built from Manager.Config or from the Factory of an added
//     cluster, not calls to other systems.
//   - Metrics keep the prefix steadwatch_, so that the alerts and the dashboard work for every controller.
//   - The connection of Manager.Config is one that client-go shares within the process. It stays open for 90 seconds
//     after its last request, also after Run.
package manager
