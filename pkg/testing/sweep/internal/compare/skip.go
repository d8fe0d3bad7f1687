package compare

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// SkippedStep describes a scenario step that the controller may have missed. This happens if the
// next step is executed while the controller is down or its watch is delayed.
//
// A level-triggered controller is allowed to skip an intermediate state. Its objects can then
// differ from the baseline, for example in a revision number, and that is not a bug.
type SkippedStep struct {
	Step int
	// NextStepOrphans is true if the next step deletes an object with the Orphan propagation
	// policy.
	NextStepOrphans bool
	// States maps each later step to its state in the run where the controller was down for the
	// entire step. It is nil while that run itself is being checked.
	States map[int]FieldValues
}

// FilterSkippedStep removes the findings that are expected when the controller misses a step.
// findings must come from CompareState. The method returns the remaining findings and the fields of
// the removed findings.
//
// A finding is removed if the same field also differs in the run where the controller was down for
// the entire step. A finding about a leftover object or field is kept, unless the next step
// deliberately orphans objects.
func (b *Baseline) FilterSkippedStep(step int, findings []Finding, skipped SkippedStep) (kept []Finding, causedBySkip []Field) {
	leftovers := sets.New[Field]()
	if !skipped.NextStepOrphans {
		leftovers = findLeftovers(findings)
	}
	state, isKnown := skipped.States[step]
	skipDifferences := sets.New(differingFields(b.steps[step].State, state)...)

	for _, f := range findings {
		isLateRollout := f.Path == Rollouts && step == skipped.Step+1
		isExplained := !isKnown || skipDifferences.Has(f.Field) || skipDifferences.Has(Field{Object: f.Object})
		if isLateRollout || (isExplained && !leftovers.Has(f.Field)) {
			causedBySkip = append(causedBySkip, f.Field)
		} else {
			kept = append(kept, f)
		}
	}
	return kept, causedBySkip
}

// findLeftovers returns the objects and fields that the controller probably failed to clean up. An
// unexpected object is a leftover if there are more objects of its kind than expected. An
// unexpected field is a leftover if its object has more fields than expected.
func findLeftovers(findings []Finding) sets.Set[Field] {
	groupOf := func(f Finding) string {
		if f.Path != "" {
			return f.Object
		}
		kind, _, _ := strings.Cut(f.Object, "/")
		return kind
	}
	surplus := map[string]int{}
	for _, f := range findings {
		surplus[groupOf(f)] += len(f.Got) - len(f.Want)
	}
	leftovers := sets.New[Field]()
	for _, f := range findings {
		if len(f.Got) > len(f.Want) && surplus[groupOf(f)] > 0 {
			leftovers.Insert(f.Field)
		}
	}
	return leftovers
}
