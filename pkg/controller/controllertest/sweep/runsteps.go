package sweep

import (
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// reactionTime is how long the cluster must be idle during a fault before the sweep assumes that
// the controller has reacted. If a controller needs longer, the run tests less, but does not fail.
const reactionTime = time.Second

// runBaseline starts the controller and runs all steps of the scenario without a fault.
func runBaseline(r *run, res *result) error {
	if err := r.startController(r.scenario.Controller); err != nil {
		return err
	}
	res.listedAtStart = r.requests.snapshot().listed
	return runSteps(newChecker(r, res), 0, len(r.scenario.Steps))
}

// runSteps executes the steps with the indexes first to end-1, and checks the cluster state after
// each step. It stops early as soon as a check finds a problem.
func runSteps(c *checker, first, end int) error {
	for n := first; n < end && len(c.result.findings) == 0; n++ {
		c.result.lastStep = n
		if err := c.executor.executeStep(n); err != nil {
			return err
		}
		if err := c.checkStep(n, briefIdle); err != nil {
			return err
		}
	}
	return nil
}

// faultRun runs all steps of a scenario and injects a fault during one of the steps.
type faultRun struct {
	*checker
	fault fault
	// afterSkip holds the states from another run, in which the controller skipped the step of this
	// fault entirely. It is nil if there is no such run, or if this run is the one that skips the
	// step.
	afterSkip map[int]compare.State
}

// runWithFault returns a function for runner.execute that runs all steps and injects the run's
// fault. afterSkip can be nil, and is described at faultRun.afterSkip.
func runWithFault(afterSkip map[int]compare.State) func(*run, *result) error {
	return func(r *run, res *result) error {
		withFault := &faultRun{newChecker(r, res), res.fault, afterSkip}
		err := withFault.runAllSteps()
		// The same step succeeded in the baseline runs, so this is a finding.
		if errors.Is(err, errBlocked) {
			blocked := compare.Finding{Kind: compare.StepBlocked, Field: compare.Field{Object: "the scenario"}, Message: err.Error()}
			res.findings = append(res.findings, blocked)
			return nil
		}
		return err
	}
}

func (r *faultRun) runAllSteps() error {
	if err := r.startController(r.scenario.Controller); err != nil {
		return err
	}
	if err := runSteps(r.checker, 0, r.fault.step); err != nil || len(r.result.findings) > 0 {
		return err
	}
	r.result.lastStep = r.fault.step
	if err := r.executeStepUntilFault(); err != nil {
		return err
	}
	last := r.fault.step
	if r.injector.is(injected) {
		var err error
		if last, err = r.endFault(); err != nil {
			return err
		}
	}
	// Wait longer than after other steps, because a retry can still break the state.
	if err := r.checkStep(last, r.scenario.Settle); err != nil {
		return err
	}
	return runSteps(r.checker, last+1, len(r.scenario.Steps))
}

// executeStepUntilFault executes the step in which the fault starts, and returns as soon as the
// fault is injected. If the fault targets a request that the controller does not send, the method
// returns when the step is complete, without injecting the fault.
func (r *faultRun) executeStepUntilFault() error {
	f := r.fault
	if f.start == beforeStep {
		r.injector.inject(r.controller)
		if err := r.stopIfCrashed(); err != nil {
			return err
		}
		return r.executor.executeStep(f.step)
	}

	if err := r.executor.executeStep(f.step); err != nil {
		return err
	}
	idle := r.scenario.Settle
	if f.start == afterStep {
		idle = briefIdle
	}
	isComplete, err := r.activity.waitFor(r.ctx, func() (bool, error) {
		return r.injector.is(injected) || r.activity.isIdleFor(idle) && r.compareWithBaseline(f.step, r.currentState()).equalsBaseline, nil
	})
	if err != nil {
		return err
	}
	if f.start == afterStep && isComplete {
		r.beforeRestart = r.currentState()
		r.injector.inject(r.controller)
	}
	r.injector.cancel()
	return r.stopIfCrashed()
}

func (r *faultRun) stopIfCrashed() error {
	if r.fault.crashes && r.injector.is(injected) {
		return r.stopController()
	}
	return nil
}

// endFault waits until the injected fault is due to end, and then resumes the delayed watches and
// restarts a crashed controller. If the fault lasts through the next step, endFault executes that
// step first. It returns the index of the last step that was executed.
func (r *faultRun) endFault() (lastStep int, _ error) {
	f, lastStep := r.fault, r.fault.step
	if f.end != atOnce {
		r.waitDuringFault()
	}
	if next := f.step + 1; f.end == nextStep && next < len(r.executor.steps) {
		switch err := r.executor.tryStep(next); {
		case err == nil:
			orphans := r.executor.steps[next].propagation == metav1.DeletePropagationOrphan
			lastStep, r.skipped = next, &compare.SkippedStep{Step: f.step, NextStepOrphans: orphans, States: r.afterSkip}
			r.waitDuringFault()
		case !errors.Is(err, errBlocked):
			// If the step is blocked, it is executed after the fault ends instead.
			return 0, err
		}
	}

	r.injector.catchUp("")
	if f.crashes {
		r.trace.addFault("the controller starts again")
		return lastStep, r.startController(r.scenario.Controller)
	}
	return lastStep, nil
}

// waitDuringFault gives the cluster and the controller time to react while the fault is active. It
// waits until the cluster is idle, but for no longer than twice Scenario.Settle, because the fault
// can keep the controller busy indefinitely.
func (r *faultRun) waitDuringFault() {
	idle := reactionTime
	if r.fault.crashes {
		idle = briefIdle
	}
	for end := time.Now().Add(2 * r.scenario.Settle); !r.activity.isIdleFor(idle) && time.Now().Before(end); {
		if sleep(r.ctx, pollInterval) != nil {
			return
		}
	}
}
