// Package faults holds the long tests of outages, silent watches and failovers. They all have the
// build tag "long", assert upper bounds on real time, and run in parallel because they mostly wait.
// A test that keeps the CPU busy would disturb them, and belongs in another package.
package faults
