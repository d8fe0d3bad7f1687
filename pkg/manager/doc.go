// Package manager runs controllers in a process. It provides leader election, sharding, health
// probes, metrics, Events, a debug page and graceful shutdown. It rejects writes while the process
// is not the leader. It also runs a canary, which writes a Lease periodically to test that watches
// still deliver events.
//
// The package is optional. It assembles the parts in pkg/process, and adds only the ability to add
// and remove controllers and clusters at run time. cmd/controller assembles the same parts by hand.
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
