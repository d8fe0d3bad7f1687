package compare

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// SkippedStep describes a step that the controller may have skipped, because the user took the next
// step while the controller was down or its watch was late.
//
// A level-triggered controller may skip such a step. Its objects then record another history than
// in the baseline, for example in the number of a revision, and that is not a bug.
type SkippedStep struct {
	Step int
	// NextStepOrphans is true if the next step deletes an object and asks to keep its children.
	NextStepOrphans bool
	// States holds the state after each later step in a run whose controller has skipped the step
	// entirely. It is nil while that run itself is being checked.
	States map[int]State
}

// FilterSkippedStep divides the results of CompareState into the findings that remain, and the fields
// that a skipped step explains. A leftover object or field always remains. Any other difference is
// excused if it also occurs when the controller skips the step entirely.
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
		if isLateRollout || isExplained && !leftovers.Has(f.Field) {
			causedBySkip = append(causedBySkip, f.Field)
		} else {
			kept = append(kept, f)
		}
	}
	return kept, causedBySkip
}

// findLeftovers returns the unexpected objects of each kind that has more objects than expected, and
// the unexpected fields of each object that has more fields than expected.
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
