// Package sweep tests a controller with a fault after every write. It plays a scenario on a real control plane, first without
// faults, then once for each fault, and compares the outcomes:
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
// It sees only the controller's requests, so the controller's library and language do not matter. Whatever else the
// controller calls, such as a cloud's API, it really calls, in every run. docs/sweep.md is the guide, and lists the faults, what
// counts as harm and what a sweep cannot find. The method is that of Sieve (Sun et al., OSDI 2022).
//
// # Files
//
// scenario.go and program.go have what a test supplies. sweep.go plays the reference runs, and then a run for each fault of
// fault.go. run.go plays one run: it takes the steps (step.go), runs the controller behind a proxy (instance.go), and waits until
// all is at rest (activity.go). observer.go sees the controller's requests and notes its writes in journal.go, while recorder.go
// watches their results. After each step, judge.go compares the state (state.go) with that of the references (reference.go).
// report.go groups the differences by cause, and redact.go hides Secrets in it.
package sweep
