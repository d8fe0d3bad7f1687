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
//	manager.go         New puts the parts together
//	run.go             the life of the process: start, lead, drain, stop
//	controller.go      Add, and what a controller consists of
//	registry.go        the controllers and clusters, by name
//	workers.go         the life of one controller: when its reconciles start, and when they are canceled
//	pause.go           which objects are not reconciled, because of an annotation
//	queue.go           the rate limiter, the number of workers and the shares that each controller gets
//	internal/election  the Lease and the fence
//	internal/metrics   the metrics, and how to add one
//
// # Limits
//
//   - The fence and the request metrics cover only clients built from Manager.Config or from the Factory of an added
//     cluster, not calls to other systems.
//   - Metrics keep the prefix steadwatch_, so that the alerts and the dashboard work for every controller.
//   - The connection of Manager.Config is one that client-go shares within the process. It stays open for 90 seconds
//     after its last request, also after Run.
package manager
