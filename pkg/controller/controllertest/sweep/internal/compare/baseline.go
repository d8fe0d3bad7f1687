package compare

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// Outcome is what a run has led to at the end of one step.
type Outcome struct {
	State State
	// Counts says how often the controller has created, deleted or rolled out each object since the
	// start of the run. The path of each key is Creations, Deletions or Rollouts.
	Counts map[Field]int
}

// Baseline holds what the runs without faults have in common. It is never modified, so it is safe
// for concurrent use.
type Baseline struct {
	steps []Outcome // The state of the first run, and the highest counts of any run.

	varying     sets.Set[Field]          // These fields have another value in some run.
	optional    sets.Set[Field]          // These fields are missing in some run.
	varyingKeys map[Field]*regexp.Regexp // These maps and lists have other keys in each run.
}

// NewBaseline merges runs without faults, each of which has an Outcome for every step. It returns an
// error if an object that is not ignored exists in only some of the runs.
func NewBaseline(runs [][]Outcome, ignore IgnoreList) (*Baseline, error) {
	b := &Baseline{varying: sets.New[Field](), optional: sets.New[Field](), varyingKeys: map[Field]*regexp.Regexp{}}
	for step, first := range runs[0] {
		counts := map[Field]int{}
		for _, run := range runs {
			for f, count := range run[step].Counts {
				counts[f] = max(counts[f], count)
			}
			if err := b.learnDifferences(first.State, run[step].State, ignore); err != nil {
				return nil, fmt.Errorf("after step %d: %w", step+1, err)
			}
		}
		b.steps = append(b.steps, Outcome{first.State, counts})
	}
	return b, nil
}

// learnDifferences records the fields in which two baseline runs differ after the same step.
func (b *Baseline) learnDifferences(first, other State, ignore IgnoreList) error {
	var onlyInFirst, onlyInOther []Field
	for _, f := range differingFields(first, other) {
		if f.Path == "" && !ignore.Matches(f) {
			return fmt.Errorf("one baseline run has %d of %s and another has %d: "+
				"if the step takes longer, give it a want or raise settle, or else ignore the object", len(first[f]), f, len(other[f]))
		}
		b.varying.Insert(f)
		if len(first[f]) != len(other[f]) {
			b.optional.Insert(f)
		}
		if len(other[f]) == 0 {
			onlyInFirst = append(onlyInFirst, f)
		} else if len(first[f]) == 0 {
			onlyInOther = append(onlyInOther, f)
		}
	}
	for _, f := range onlyInFirst {
		for _, g := range onlyInOther {
			b.learnVaryingKey(f, g)
		}
	}
	return nil
}

var pathElement = regexp.MustCompile(`\[[^\]]*\]|\.[^.\[]*`)

// learnVaryingKey records a pattern if two fields differ in exactly one key, as .status.pods[web-x7k2p]
// and .status.pods[web-4rsbw] do. Every further run will have yet another key there.
func (b *Baseline) learnVaryingKey(f, g Field) {
	elements, others := pathElement.FindAllString(f.Path, -1), pathElement.FindAllString(g.Path, -1)
	if f.Object != g.Object || len(elements) != len(others) {
		return
	}
	path, expression, differingKeys := "", "", 0
	for i, element := range elements {
		switch {
		case element == others[i]:
			path, expression = path+element, expression+regexp.QuoteMeta(element)
			continue
		case strings.HasPrefix(element, "["):
			path += "[*]"
		default:
			path += ".*"
		}
		expression += "(" + pathElement.String() + ")"
		differingKeys++
	}
	if differingKeys == 1 {
		b.varyingKeys[Field{f.Object, path}] = regexp.MustCompile("^" + expression + "$")
	}
}

func (b *Baseline) hasVaryingKey(f Field) bool {
	for pattern, expression := range b.varyingKeys {
		if pattern.Object == f.Object && expression.MatchString(f.Path) {
			return true
		}
	}
	return false
}

// NotCompared returns the sorted fields that vary between the baseline runs. A * in a path stands
// for the keys that vary. A key that all baseline runs have in the same place is still compared.
func (b *Baseline) NotCompared() []Field {
	fields := slices.Collect(maps.Keys(b.varyingKeys))
	for f := range b.varying {
		if !b.optional.Has(f) || !b.hasVaryingKey(f) {
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, Field.Compare)
	return fields
}

// Fields returns every field that the baseline has after any step.
func (b *Baseline) Fields() []Field {
	fields := b.varying.Clone()
	for _, step := range b.steps {
		fields.Insert(slices.Collect(maps.Keys(step.State))...)
		fields.Insert(slices.Collect(maps.Keys(step.Counts))...)
	}
	return fields.UnsortedList()
}

// CompareState returns the differences between a state and the baseline after the same step. If the
// value of a field varies between the baseline runs, it only checks that the field is present.
func (b *Baseline) CompareState(step int, got State) (findings []Finding) {
	want := b.steps[step].State
	for _, f := range differingFields(want, got) {
		switch {
		case b.optional.Has(f):
		case b.varying.Has(f) && len(got[f]) == len(want[f]):
		case len(want[f]) == 0 && b.hasVaryingKey(f):
		default:
			findings = append(findings, Finding{Kind: Differs, Field: f, Got: got[f], Want: want[f]})
		}
	}
	return findings
}

// CompareCounts returns what has happened more often up to a step than in any baseline run.
func (b *Baseline) CompareCounts(step int, got map[Field]int) (findings []Finding) {
	for _, f := range slices.SortedFunc(maps.Keys(got), Field.Compare) {
		if want := b.steps[step].Counts[f]; got[f] > want {
			findings = append(findings, Finding{
				Kind: TooOften, Field: f, Got: []string{strconv.Itoa(got[f])}, Want: []string{strconv.Itoa(want)},
			})
		}
	}
	return findings
}

// CompareRestart returns the random values, such as passwords, that differ between the states of one
// run before and after a restart. CompareState cannot see those.
func (b *Baseline) CompareRestart(before, after State) (findings []Finding) {
	for _, f := range differingFields(before, after) {
		if b.varying.Has(f) && !b.optional.Has(f) {
			findings = append(findings, Finding{Kind: ChangedByRestart, Field: f})
		}
	}
	return findings
}
