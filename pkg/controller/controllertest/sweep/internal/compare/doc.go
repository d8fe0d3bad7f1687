// Package compare decides what the runs of a sweep have found. It sends no requests, reads no clock
// and starts no goroutines, so all of it can be tested with tables.
//
// The objects of a run pass through these files:
//
//	normalize.go  replaces what is bound to differ between runs, such as UIDs and the namespace
//	flatten.go    turns an object into a list of fields
//	state.go      collects the fields of all objects after a step, and compares two such states
//	baseline.go   learns from the runs without faults which fields can be compared
//	skip.go       excuses what differs only because the controller has skipped a step
//	upgrade.go    compares the objects before and after another version has taken over
//	ignore.go     applies the user's list of exceptions
//	finding.go    describes a difference
//	group.go      groups the runs that have the same findings
package compare
