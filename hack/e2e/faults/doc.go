// Package faults holds the long tests of outages, silent watches and failovers. They all have the
// build tag "long", and assert upper bounds on real time. The tests that mostly wait run in parallel.
// A test that keeps the CPU busy would make them fail, so it does not call t.Parallel. A test
// that needs much CPU only for its setup calls t.Parallel after the setup.
package faults
