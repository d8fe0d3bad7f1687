package sweep

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// result holds the data that was collected during one run of a scenario.
type result struct {
	fault       fault
	wasInjected bool

	// outcomes maps the index of each checked step to its outcome.
	outcomes map[int]compare.Outcome
	// lastStep is the index of the last step that was started. A run stops after the first step
	// that has findings.
	lastStep int
	findings []compare.Finding
	// hasUnmetWant is true if one of the findings is an unmet Step.Want or Step.Gone.
	hasUnmetWant bool
	// ignored lists the fields that differed but are in the ignore list.
	ignored []compare.Field
	// causedBySkip lists the fields that differed only because the controller skipped a step.
	causedBySkip []compare.Field

	requests      requests
	listedAtStart sets.Set[string] // resources that the controller listed before the first step
	written       sets.Set[string] // resources that a step or the controller wrote

	// changes lists the changes that an upgrade made and that are not findings.
	changes []compare.Finding
	// stepsWithoutWant lists the numbers of the steps after an upgrade that set neither Want nor
	// Gone. Nothing checks the results of these steps.
	stepsWithoutWant []string

	// secrets holds the Secret data that the report must redact. The trace and the log are already
	// redacted.
	secrets []string
	trace   []string
	log     string
}

// isNondeterministic reports whether the run differed from the baseline even though its fault was
// not injected. It returns false if the run also found a definite bug, such as a violated
// invariant.
func (r *result) isNondeterministic() bool {
	isBug := func(f compare.Finding) bool { return !f.DependsOnBaseline() }
	return !r.wasInjected && len(r.findings) > 0 && !slices.ContainsFunc(r.findings, isBug)
}

// statesAfterSkip returns the state of the objects after each checked step, keyed by step index. It
// returns nil unless the fault made the controller skip the step in which the fault started.
func (r *result) statesAfterSkip() map[int]compare.State {
	if _, wasChecked := r.outcomes[r.fault.step]; wasChecked {
		return nil
	}
	states := map[int]compare.State{}
	for step, outcome := range r.outcomes {
		states[step] = outcome.State
	}
	return states
}

// describeTrace formats the steps, writes and faults of the run for the report. If withLog is true,
// it appends the last lines of the controller's log.
func (r *result) describeTrace(withLog bool) string {
	const linesOfLog = 40
	var lines []string
	if len(r.trace) > 0 {
		lines = append(lines, "In the run "+cmp.Or(r.fault.name, "without faults")+":")
		lines = append(lines, indent(r.trace)...)
	}
	if log := strings.TrimSpace(r.log); withLog && log != "" {
		all := strings.Split(log, "\n")
		lines = append(lines, "The end of the controller's log:")
		lines = append(lines, indent(all[max(0, len(all)-linesOfLog):])...)
	}
	return strings.Join(lines, "\n")
}

func indent(lines []string) (indented []string) {
	for _, line := range lines {
		indented = append(indented, "  "+line)
	}
	return indented
}

// errorWithTrace returns an error that contains the text of err, followed by the trace of the run
// and the controller's log. Secret data is redacted.
func (r *result) errorWithTrace(err error) error {
	return errors.New(strings.TrimSpace(newRedactor(r.secrets)(err.Error()) + "\n" + r.describeTrace(true)))
}

// findingsError returns an error for a run that was expected to pass but failed. The error contains
// the given problem, the last finding, the trace and the controller's log.
func (r *result) findingsError(problem string) error {
	last := r.findings[len(r.findings)-1].Describe(newRedactor(r.secrets))
	return errors.New(problem + ": " + last + "\n" + r.describeTrace(true))
}
