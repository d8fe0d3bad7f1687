package compare

import (
	"cmp"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
)

// findingKey holds the parts of a Finding that determine whether two runs found the same problem.
// It omits the field values, because they often depend on the step. It also omits list indexes,
// because they depend on how often a bug has struck.
type findingKey struct {
	kind  Kind
	field Field
	// countSign is 1 if there are more values than expected, -1 if there are fewer, and otherwise
	// 0.
	countSign       int
	message, detail string
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

func keyOf(f Finding) findingKey {
	f.Path = listIndex.ReplaceAllString(f.Path, "[]")
	return findingKey{f.Kind, f.Field, cmp.Compare(len(f.Got), len(f.Want)), f.Message, f.Detail}
}

// Cause is a group of failed test runs that were probably caused by the same bug.
type Cause struct {
	// Runs holds indexes into the slice that was passed to Group. The report describes the first of
	// these runs in detail.
	Runs []int
	// New[i] holds the findings of Runs[i] that no earlier run of this Cause has.
	New [][]Finding

	keys sets.Set[findingKey] // the findings of all runs
}

// Group groups test runs that probably failed because of the same bug. runs holds the findings of
// each run, and must be sorted with the simplest run first.
//
// A run joins the Cause of the first earlier run that is similar, and otherwise starts a new Cause.
// Two runs are similar if each shares more than half of its findings with the other. A wrong guess
// costs only a trace, because each Cause holds the distinct findings of all its runs.
func Group(runs [][]Finding) (causes []*Cause) {
	keysOf := make([]sets.Set[findingKey], len(runs))
	causeOf := make([]*Cause, len(runs))
	for run, findings := range runs {
		keys := sets.New[findingKey]()
		for _, f := range findings {
			keys.Insert(keyOf(f))
		}
		isSimilar := func(other sets.Set[findingKey]) bool {
			return 2*len(keys.Intersection(other)) > max(len(keys), len(other))
		}
		cause := &Cause{}
		if earlier := slices.IndexFunc(keysOf[:run], isSimilar); earlier >= 0 {
			cause = causeOf[earlier]
		} else {
			causes = append(causes, cause)
		}
		added := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return cause.keys.Has(keyOf(f)) })
		cause.Runs = append(cause.Runs, run)
		cause.New = append(cause.New, added)
		cause.keys = cause.keys.Union(keys)
		keysOf[run] = keys
		causeOf[run] = cause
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
		isSame := func(other Finding) bool {
			return keyOf(other) == keyOf(f) && other.Path == f.Path && slices.Equal(other.Got, f.Got)
		}
		return f.DependsOnBaseline() && slices.ContainsFunc(withoutFault, isSame)
	})
}
