// Package byhand tests the example examples/byhand-hardened, which runs Steadwatch's
// ListerWatcher, rate limiter and canary under client-go's own informer and leader election.
package byhand
