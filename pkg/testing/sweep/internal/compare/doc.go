// Package compare finds the differences between the objects that a controller produces with and
// without faults. It sends no requests, does not read the clock and starts no goroutines, so it can
// be tested entirely with table-driven tests.
//
// The files, in the order in which they process the objects of a run:
//
//	normalize.go  replaces values that always differ between runs, such as UIDs and the namespace
//	flatten.go    converts an object into a list of fields
//	state.go      collects the fields of all objects after a step, and compares two such states
//	external.go   does the same for the items of an external system
//	secretref.go  replaces the passwords in these items with references to Secrets
//	baseline.go   learns from the runs without faults which fields can be compared
//	skip.go       filters out differences that are caused by a step that the controller skipped
//	upgrade.go    compares the objects before and after an upgrade of the controller
//	ignore.go     applies the scenario's ignore list
//	finding.go    describes a difference
//	group.go      groups the runs that have similar findings
package compare
