package compare

import (
	"cmp"
	"slices"
)

// findingKey holds the parts of a Finding that determine whether two runs found the same problem.
// It omits the field values, because they often depend on the step.
type findingKey struct {
	kind  Kind
	field Field
	// countSign is 1 if there are more values than expected, -1 if there are fewer, and otherwise
	// 0.
	countSign       int
	message, detail string
}

func keyOf(f Finding) findingKey {
	return findingKey{f.Kind, f.Field, cmp.Compare(len(f.Got), len(f.Want)), f.Message, f.Detail}
}

// Cause is a group of failed test runs that were probably caused by the same bug.
type Cause struct {
	// Runs holds indexes into the slice that was passed to Group. The report describes the first of
	// these runs in detail.
	Runs []int
	// New and Known split the findings of the first run. Known holds the findings that already
	// appear in an earlier Cause, and New holds the remaining findings.
	New, Known []Finding
}

// Group groups test runs that probably failed because of the same bug. runs holds the findings of
// each run, and must be sorted with the simplest run first.
//
// Each run with a new finding starts a new Cause. A run without new findings is added to an
// existing Cause that shares a finding with the run. If several causes introduced findings of the
// run, Group picks the latest of them. Every finding appears in some Cause, but one bug can be
// split across several causes.
func Group(runs [][]Finding) (causes []Cause) {
	causeOf := map[findingKey]int{}
	for run, findings := range runs {
		cause, latest := Cause{Runs: []int{run}}, -1
		for _, f := range findings {
			if n, isKnown := causeOf[keyOf(f)]; isKnown {
				cause.Known, latest = append(cause.Known, f), max(latest, n)
			} else {
				cause.New = append(cause.New, f)
			}
		}
		for _, f := range cause.New {
			causeOf[keyOf(f)] = len(causes)
		}
		if len(cause.New) > 0 {
			causes = append(causes, cause)
		} else if latest >= 0 {
			causes[latest].Runs = append(causes[latest].Runs, run)
		}
	}
	return causes
}

// DependsOnBaseline reports whether f is only a difference from the runs without faults, rather
// than a problem in itself. If such a finding occurs without a fault, it indicates nondeterminism
// and not a bug.
func (f Finding) DependsOnBaseline() bool {
	return f.Kind == Differs || f.Kind == TooOften || f.Kind == StepBlocked
}

// WithoutNondeterminism returns a copy of findings without the differences that also appear, with
// the same values, in withoutFault. withoutFault holds the differences that runs showed before any
// fault was injected.
func WithoutNondeterminism(findings, withoutFault []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool {
		isSame := func(other Finding) bool { return keyOf(other) == keyOf(f) && slices.Equal(other.Got, f.Got) }
		return f.DependsOnBaseline() && slices.ContainsFunc(withoutFault, isSame)
	})
}
