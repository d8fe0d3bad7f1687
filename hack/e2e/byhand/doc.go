// Package byhand tests the example docs/examples/byhand-hardened, which runs Steadwatch's
// ListerWatcher, rate limiter and canary under client-go's own informer and leader election.
package byhand
