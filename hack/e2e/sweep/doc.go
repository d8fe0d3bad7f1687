// Package sweep sweeps both controllers, as docs/sweep.md describes. All of its tests have the
// build tag "long", and "make sweep" runs the scenarios.
package sweep
