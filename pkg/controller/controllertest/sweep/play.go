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

// playBaseline plays all steps without a fault.
func playBaseline(r *run, res *result) error {
	if err := r.startController(r.scenario.Controller); err != nil {
		return err
	}
	res.listedAtStart = r.requests.snapshot().listed
	return playSteps(newChecker(r, res), 0, len(r.scenario.Steps))
}

// playSteps takes and checks the steps from first to end-1. It stops at the first findings.
func playSteps(c *checker, first, end int) error {
	for n := first; n < end && len(c.result.findings) == 0; n++ {
		c.result.lastStep = n
		if err := c.user.takeStep(n); err != nil {
			return err
		}
		if err := c.checkStep(n, briefIdle); err != nil {
			return err
		}
	}
	return nil
}

// faultPlayer plays all steps, with a fault in one of them.
type faultPlayer struct {
	*checker
	fault fault
	// afterSkip holds the states of the run that has skipped the fault's step entirely. It is nil
	// if there is no such run, or if this is that run.
	afterSkip map[int]compare.State
}

// playFault returns a function that plays a run with the run's fault.
func playFault(afterSkip map[int]compare.State) func(*run, *result) error {
	return func(r *run, res *result) error {
		p := &faultPlayer{newChecker(r, res), res.fault, afterSkip}
		err := p.play()
		if errors.Is(err, errBlocked) { // The baseline runs could take this step.
			blocked := compare.Finding{Kind: compare.StepBlocked, Field: compare.Field{Object: "the user"}, Message: err.Error()}
			res.findings = append(res.findings, blocked)
			return nil
		}
		return err
	}
}

func (p *faultPlayer) play() error {
	if err := p.startController(p.scenario.Controller); err != nil {
		return err
	}
	if err := playSteps(p.checker, 0, p.fault.step); err != nil || len(p.result.findings) > 0 {
		return err
	}
	p.result.lastStep = p.fault.step
	if err := p.takeStepUntilFault(); err != nil {
		return err
	}
	last := p.fault.step
	if p.injector.is(injected) {
		var err error
		if last, err = p.endFault(); err != nil {
			return err
		}
	}
	// The state has to last longer than after other steps, because a retry may still spoil it.
	if err := p.checkStep(last, p.scenario.Settle); err != nil {
		return err
	}
	return playSteps(p.checker, last+1, len(p.scenario.Steps))
}

// takeStepUntilFault takes the fault's step, and returns when the fault has been injected. The fault
// is not injected if the step is complete without the request that the fault waits for.
func (p *faultPlayer) takeStepUntilFault() error {
	f := p.fault
	if f.start == beforeStep {
		p.injector.inject(p.controller)
		if err := p.stopIfCrashed(); err != nil {
			return err
		}
		return p.user.takeStep(f.step)
	}

	if err := p.user.takeStep(f.step); err != nil {
		return err
	}
	idle := p.scenario.Settle
	if f.start == afterStep {
		idle = briefIdle
	}
	isComplete, err := p.activity.waitFor(p.ctx, func() (bool, error) {
		return p.injector.is(injected) || p.activity.isIdleFor(idle) && p.compareWithBaseline(f.step, p.currentState()).equalsBaseline, nil
	})
	if err != nil {
		return err
	}
	if f.start == afterStep && isComplete {
		p.beforeRestart = p.currentState()
		p.injector.inject(p.controller)
	}
	p.injector.cancel()
	return p.stopIfCrashed()
}

func (p *faultPlayer) stopIfCrashed() error {
	if p.fault.crashes && p.injector.is(injected) {
		return p.stopController()
	}
	return nil
}

// endFault lets the fault last until its end, and takes the next step meanwhile if the fault asks
// for that. It returns the last step that has been taken.
func (p *faultPlayer) endFault() (lastStep int, _ error) {
	f, lastStep := p.fault, p.fault.step
	if f.end != atOnce {
		p.waitUnderFault()
	}
	if next := f.step + 1; f.end == nextStep && next < len(p.user.steps) {
		switch err := p.user.tryStep(next); {
		case err == nil:
			orphans := p.user.steps[next].propagation == metav1.DeletePropagationOrphan
			lastStep, p.skipped = next, &compare.SkippedStep{Step: f.step, NextStepOrphans: orphans, States: p.afterSkip}
			p.waitUnderFault()
		case !errors.Is(err, errBlocked): // A blocked step is taken after the fault instead.
			return 0, err
		}
	}

	p.injector.catchUp("")
	if f.crashes {
		p.trace.addFault("the controller starts again")
		return lastStep, p.startController(p.scenario.Controller)
	}
	return lastStep, nil
}

// waitUnderFault gives the cluster and the controller time to act under the fault. It does not insist
// on an idle cluster, because the controller may never come to rest while the fault lasts.
func (p *faultPlayer) waitUnderFault() {
	idle := reactionTime
	if p.fault.crashes {
		idle = briefIdle
	}
	for end := time.Now().Add(2 * p.scenario.Settle); !p.activity.isIdleFor(idle) && time.Now().Before(end); {
		if sleep(p.ctx, pollInterval) != nil {
			return
		}
	}
}
