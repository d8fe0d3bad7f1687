// Package sweep tests a controller with a fault at every request that matters. It plays a scenario
// on a real control plane, first without faults and then once for each fault, and compares the
// results:
//
//	func TestSweep(t *testing.T) {
//		sweep.Test(t, sweep.Scenario{
//			Controller: run, // a func(context.Context, *rest.Config) error, or sweep.Program{...}.Run
//			CRDs:       []string{"config/crd"},
//			Steps: []sweep.Step{
//				{Apply: `{apiVersion: example.com/v1, kind: Foo, metadata: {name: a}, spec: {size: 1}}`},
//				{Patch: `{apiVersion: example.com/v1, kind: Foo, metadata: {name: a}, spec: {size: 2}}`},
//				{Delete: `{apiVersion: example.com/v1, kind: Foo, metadata: {name: a}}`},
//			},
//		})
//	}
//
// With [Scenario.Upgrade], it also tests that the controller can take over from its previous version
// without restarting any workload.
//
// The sweep sees only the controller's requests, so the controller's library and language do not
// matter. Whatever else the controller calls, such as a cloud's API, it really calls, in every run.
// docs/sweep.md is the guide. It lists the faults, what counts as a finding, and what a sweep cannot
// find. The method follows Sieve (Sun et al., OSDI 2022).
//
// # Files
//
// The user's side:
//
//	scenario.go, step.go, program.go   what a test supplies
//	sweep.go                           plays the baseline runs, and then a run for each fault
//	baseline.go, fault.go              find the requests that those runs share, and list the faults
//	result.go, report.go, redact.go    print the results, without the data of Secrets
//
// One run:
//
//	run.go                    sets up its namespace, and starts and stops the controller (instance.go)
//	runsteps.go, upgrade.go       go through the steps, with a fault or with an upgrade
//	executor.go                   takes a step, and checks what the step wants
//	observer.go, request.go   see the controller's requests, and record them in requestlog.go and trace.go
//	injector.go               injects the fault into those requests
//	recorder.go               keeps every version of the objects
//	activity.go               waits until the cluster is idle
//	checker.go                checks the state after each step
//
// The package internal/compare normalizes, compares and groups, and does no I/O.
package sweep
