package sweep

import (
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// reactionTime is how long the cluster has to be idle until the controller has had its chance to act
// under a fault. If this is too short for a controller, a run only tests less.
const reactionTime = time.Second

// runBaseline plays all steps without a fault.
func runBaseline(r *run, res *result) error {
	if err := r.startController(r.scenario.Controller); err != nil {
		return err
	}
	res.listedAtStart = r.requests.snapshot().listed
	return runSteps(newChecker(r, res), 0, len(r.scenario.Steps))
}

// runSteps takes and checks the steps from first to end-1. It stops at the first findings.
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

// faultRun plays all steps, with a fault in one of them.
type faultRun struct {
	*checker
	fault fault
	// afterSkip holds the states of the run that has skipped the fault's step entirely. It is nil
	// if there is no such run, or if this is that run.
	afterSkip map[int]compare.State
}

// runWithFault returns a function that plays a run with the run's fault.
func runWithFault(afterSkip map[int]compare.State) func(*run, *result) error {
	return func(r *run, res *result) error {
		withFault := &faultRun{newChecker(r, res), res.fault, afterSkip}
		err := withFault.runAllSteps()
		if errors.Is(err, errBlocked) { // The baseline runs could take this step.
			blocked := compare.Finding{Kind: compare.StepBlocked, Field: compare.Field{Object: "the user"}, Message: err.Error()}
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
	// The state has to last longer than after other steps, because a retry may still spoil it.
	if err := r.checkStep(last, r.scenario.Settle); err != nil {
		return err
	}
	return runSteps(r.checker, last+1, len(r.scenario.Steps))
}

// executeStepUntilFault takes the fault's step, and returns when the fault has been injected. The fault
// is not injected if the step is complete without the request that the fault waits for.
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

// endFault lets the fault last until its end, and takes the next step meanwhile if the fault asks
// for that. It returns the last step that has been taken.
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
		case !errors.Is(err, errBlocked): // A blocked step is taken after the fault instead.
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

// waitDuringFault gives the cluster and the controller time to act under the fault. It does not insist
// on an idle cluster, because the controller may never come to rest while the fault lasts.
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
