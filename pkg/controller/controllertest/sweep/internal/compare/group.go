package compare

import (
	"cmp"
	"slices"
)

// findingKey is the part of a finding that decides whether two runs have the same problem. It leaves
// out the values of a field, which often depend on the step.
type findingKey struct {
	kind            Kind
	field           Field
	countSign       int // 1 if there are more values than expected, -1 if there are fewer, and otherwise 0.
	message, detail string
}

func keyOf(f Finding) findingKey {
	return findingKey{f.Kind, f.Field, cmp.Compare(len(f.Got), len(f.Want)), f.Message, f.Detail}
}

// Cause is a group of runs that probably show the same bug.
type Cause struct {
	// Runs holds indexes into the argument of Group. The first run is the one to describe.
	Runs []int
	// New holds the findings of the first run that no earlier cause has. Known holds its other findings.
	New, Known []Finding
}

// Group groups runs by their findings. runs holds the findings of each run, simplest run first.
//
// A run starts a new cause if it has a finding that no earlier cause shows. Any other run joins the
// latest cause that has introduced one of its findings. Every finding of every run is therefore
// shown by some cause. The price is that one bug can be split into several causes.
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

// DependsOnBaseline reports whether a finding only says that a run differs from the baseline. Such a
// finding shows nondeterminism instead of a bug if it occurs without a fault.
func (f Finding) DependsOnBaseline() bool {
	return f.Kind == Differs || f.Kind == TooOften || f.Kind == StepBlocked
}

// WithoutNondeterminism returns the findings that are not among the differences that other runs
// have shown, with the same values, before their fault was injected.
func WithoutNondeterminism(findings, withoutFault []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool {
		isSame := func(other Finding) bool { return keyOf(other) == keyOf(f) && slices.Equal(other.Got, f.Got) }
		return f.DependsOnBaseline() && slices.ContainsFunc(withoutFault, isSame)
	})
}
