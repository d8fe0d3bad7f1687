// Package sweep runs the sweep on both controllers. A sweep runs a scenario once for each possible
// fault, as docs/guides/sweep.md describes. All tests in this package have the build tag "long", and "make
// sweep" runs the scenarios.
package sweep
