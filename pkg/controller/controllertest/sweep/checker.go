package sweep

import (
	"slices"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// checker checks the state of a run after each step, and stores what it finds in a result.
type checker struct {
	*run
	result *result

	beforeStep Objects // The objects after the previous step that was checked.
	// beforeRestart is set from a restart at rest until the check of that step.
	beforeRestart compare.State
	// skipped is set once the user has taken a step before the previous step was complete.
	skipped *compare.SkippedStep
}

func newChecker(r *run, res *result) *checker {
	res.outcomes = map[int]compare.Outcome{}
	return &checker{run: r, result: res}
}

// currentState returns the normalized state of the run's objects.
func (c *checker) currentState() compare.State {
	snapshot := compare.Snapshot{
		Objects: c.recorder.history().latest(), BeforeStep: c.beforeStep, WritesStatus: c.requests.snapshot().objectsWithStatusWrites(),
	}
	return compare.NewState(snapshot, c.normalizer, c.ignore)
}

// comparison is the result of comparing one state with the baseline.
type comparison struct {
	findings              []compare.Finding
	ignored, causedBySkip []compare.Field
	// equalsBaseline is true if nothing differs but what is ignored. The state is then known to be
	// the final one. Otherwise only a longer time without activity shows that the step is complete.
	equalsBaseline bool
}

// compareWithBaseline compares a state with the baseline after a step, if the run has a baseline.
func (c *checker) compareWithBaseline(step int, got compare.State) (diff comparison) {
	if c.baseline == nil {
		return comparison{}
	}
	findings := c.baseline.CompareState(step, got)
	if c.beforeRestart != nil {
		findings = append(findings, c.baseline.CompareRestart(c.beforeRestart, got)...)
	}
	diff.findings, diff.ignored = c.ignore.Filter(findings)
	diff.equalsBaseline = len(diff.findings) == 0
	if c.skipped != nil && !diff.equalsBaseline {
		diff.findings, diff.causedBySkip = c.baseline.FilterSkippedStep(step, diff.findings, *c.skipped)
	}
	return diff
}

// checkStep waits until a step is complete, and records its outcome and any findings. The right
// state has to last while the cluster is idle for at least the given time.
func (c *checker) checkStep(step int, idle time.Duration) error {
	var state compare.State
	var latest comparison
	var unmet []compare.Finding
	isComplete, err := c.activity.waitFor(c.ctx, func() (_ bool, err error) {
		if !c.activity.isIdleFor(idle) {
			return false, nil
		}
		state, unmet = c.currentState(), nil
		latest = c.compareWithBaseline(step, state)
		if len(latest.findings) > 0 || !latest.equalsBaseline && !c.activity.isIdleFor(c.scenario.Settle) {
			return false, nil
		}
		if c.skipped == nil { // What a step wants may depend on the step that was skipped.
			unmet, err = c.executor.unmetWants(step)
		}
		return len(unmet) == 0 && c.activity.isIdleFor(idle), err
	})
	if err != nil {
		return err
	}

	if len(latest.findings) > 0 && !c.injector.is(injected) {
		// Without a fault, a difference is only nondeterminism, but an unmet want is always a bug.
		if unmet, err = c.executor.unmetWants(step); err != nil {
			return err
		}
	}

	history, requests := c.recorder.history(), c.requests.snapshot()
	outcome := compare.Outcome{State: state, Counts: requests.counts(history)}
	findings := c.checkInvariant(history)
	if c.baseline != nil {
		tooOften, ignored := c.ignore.Filter(c.baseline.CompareCounts(step, outcome.Counts))
		findings, latest.ignored = append(findings, tooOften...), append(latest.ignored, ignored...)
	}
	findings = slices.Concat(findings, latest.findings, unmet)
	if !isComplete && len(latest.findings)+len(unmet) == 0 {
		findings = append(findings, failure("the controller", "never comes to rest"+requests.describeLastWrite(), ""))
	}

	c.beforeStep, c.beforeRestart = history.latest(), nil
	c.result.outcomes[step], c.result.lastStep = outcome, step
	c.result.findings = append(c.result.findings, findings...)
	c.result.ignored = append(c.result.ignored, latest.ignored...)
	c.result.causedBySkip = append(c.result.causedBySkip, latest.causedBySkip...)
	c.result.hasUnmetWant = len(unmet) > 0
	return nil
}

// checkInvariant returns a finding if the scenario's invariant was violated at any time.
func (c *checker) checkInvariant(h history) []compare.Finding {
	if c.scenario.Invariant == nil {
		return nil
	}
	if err := h.replay(c.scenario.Invariant); err != nil {
		// The text is normalized so that runs with the same violation are grouped together.
		return []compare.Finding{failure("the invariant", "", c.normalizer.Text(err.Error()))}
	}
	return nil
}

// failure returns a finding that does not depend on the baseline.
func failure(subject, message, detail string) compare.Finding {
	return compare.Finding{Kind: compare.Failed, Field: compare.Field{Object: subject}, Message: message, Detail: detail}
}
