// Package faults holds the long tests of outages, silent watches and failovers. They all have the
// build tag "long", and assert upper bounds on real time.
//
// The tests that mostly wait run in parallel. A test that keeps the CPU busy must not call
// t.Parallel, because it would make the other tests miss their bounds. If only its setup needs much
// CPU, a test calls t.Parallel after the setup.
package faults
