package sweep

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// result is what remains of a run when it has ended.
type result struct {
	fault       fault
	wasInjected bool

	outcomes     map[int]compare.Outcome // The outcome of each step that was checked.
	lastStep     int                     // The latest step that was begun. A run ends at its first findings.
	findings     []compare.Finding
	hasUnmetWant bool            // One of the findings is that a step has not led to what it wants.
	ignored      []compare.Field // These differences are in the ignore list.
	causedBySkip []compare.Field // These differences come from a step that the controller has skipped.

	requests      requests
	listedAtStart sets.Set[string] // The resources that the controller has listed before the first step.
	written       sets.Set[string] // The resources that a step or the controller has written.

	changes          []compare.Finding // An upgrade has made these changes, which are not findings.
	stepsWithoutWant []string          // Nothing checks the results of these steps after an upgrade.

	secrets []string // The texts that the report has to hide.
	trace   []string // The secrets are already hidden in the trace and in the log.
	log     string
}

// isNondeterministic reports whether the run has differed from the baseline without its fault, and
// has shown nothing that is wrong in itself.
func (r *result) isNondeterministic() bool {
	isBug := func(f compare.Finding) bool { return !f.DependsOnBaseline() }
	return !r.wasInjected && len(r.findings) > 0 && !slices.ContainsFunc(r.findings, isBug)
}

// statesAfterSkip returns the state after each step, or nil if the run has not skipped its fault's step.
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

// describeTrace returns the steps, the writes and the faults of the run, and optionally its log.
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

// errorWithTrace returns an error with the trace and the log of the run, and without the data of Secrets.
func (r *result) errorWithTrace(err error) error {
	return errors.New(strings.TrimSpace(newRedactor(r.secrets)(err.Error()) + "\n" + r.describeTrace(true)))
}

// findingsError returns an error for a run that was supposed to have no findings.
func (r *result) findingsError(problem string) error {
	last := r.findings[len(r.findings)-1].Describe(newRedactor(r.secrets))
	return errors.New(problem + ": " + last + "\n" + r.describeTrace(true))
}
