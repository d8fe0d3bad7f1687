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

// Observation holds the result of one step of a scenario: the state of the objects, and counts of
// the controller's actions.
type Observation struct {
	State FieldValues
	// Counts records how often the controller created, deleted or rolled out each object since the
	// start of the run. The Path of each key is Creations, Deletions or Rollouts.
	Counts map[Field]int
}

// Baseline holds the expected result of each step, which is learned from the runs without faults.
// It is immutable and therefore safe for concurrent use.
type Baseline struct {
	steps []Observation // the states of the first run, and the highest counts of any run

	varying     sets.Set[Field]          // fields whose values differ between runs
	optional    sets.Set[Field]          // fields that are missing in some runs
	varyingKeys map[Field]*regexp.Regexp // maps and lists whose keys differ between runs
}

// NewBaseline builds a Baseline from runs without faults. runs[i][j] is the Observation of step j
// in run i. NewBaseline returns an error if an object exists in only some of the runs, unless the
// object is in the ignore list.
func NewBaseline(runs [][]Observation, ignore IgnoreList) (*Baseline, error) {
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
		b.steps = append(b.steps, Observation{first.State, counts})
	}
	return b, nil
}

// learnDifferences compares the states of two runs without faults after the same step, and marks
// the differing fields as varying. It returns an error if an object is missing from one state,
// unless the object is in the ignore list.
func (b *Baseline) learnDifferences(first, other FieldValues, ignore IgnoreList) error {
	var onlyInFirst, onlyInOther []Field
	for _, f := range differingFields(first, other) {
		if f.Path == "" && !ignore.Matches(f) {
			return fmt.Errorf("the number of %s objects is %d in one baseline run and %d in another: "+
				"if the step needs more time, set its want field or increase settle; otherwise, add the object to ignore",
				f, len(first[f]), len(other[f]))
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

// learnVaryingKey detects map keys and list item names that differ in every run. If the paths of f
// and g differ in exactly one key, it records a pattern that matches any key at that position. For
// example, .status.pods[web-x7k2p] and .status.pods[web-4rsbw] result in .status.pods[*].
func (b *Baseline) learnVaryingKey(f, g Field) {
	elements := pathElement.FindAllString(f.Path, -1)
	others := pathElement.FindAllString(g.Path, -1)
	if f.Object != g.Object || len(elements) != len(others) {
		return
	}
	path := ""
	expression := ""
	differingKeys := 0
	for i, element := range elements {
		switch {
		case element == others[i]:
			path += element
			expression += regexp.QuoteMeta(element)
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

// NotCompared returns the fields whose values are not compared because they vary between the runs
// without faults. The result is sorted. A * in a path represents keys that vary. If a key at that
// position is the same in all runs, it is still compared.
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

// Fields returns all fields that appear in the baseline after any step, in no particular order.
func (b *Baseline) Fields() []Field {
	fields := b.varying.Clone()
	for _, step := range b.steps {
		fields.Insert(slices.Collect(maps.Keys(step.State))...)
		fields.Insert(slices.Collect(maps.Keys(step.Counts))...)
	}
	return fields.UnsortedList()
}

// CompareState returns the differences between got and the expected state after the given step. If
// the value of a field varies between the runs without faults, CompareState only checks that the
// field is present.
func (b *Baseline) CompareState(step int, got FieldValues) (findings []Finding) {
	want := b.steps[step].State
	for _, f := range differingFields(want, got) {
		if !b.alsoDiffersWithoutFaults(f, want[f], got[f]) {
			findings = append(findings, Finding{Kind: Differs, Field: f, Got: got[f], Want: want[f]})
		}
	}
	return findings
}

// alsoDiffersWithoutFaults reports whether the runs without faults differ in f in the same way.
func (b *Baseline) alsoDiffersWithoutFaults(f Field, want, got []string) bool {
	hasVaryingValue := b.varying.Has(f) && len(got) == len(want)
	if b.optional.Has(f) || hasVaryingValue {
		return true
	}
	return len(want) == 0 && b.hasVaryingKey(f)
}

// CompareCounts returns a finding for each object that was created, deleted or rolled out more
// often than in any run without faults. got holds the counts from the start of the run through the
// given step.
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

// CompareRestart returns a finding for each random value, such as a password, that changed when the
// controller restarted. before and after are states from the same run. CompareState cannot detect
// these changes, because it does not compare random values.
func (b *Baseline) CompareRestart(before, after FieldValues) (findings []Finding) {
	for _, f := range differingFields(before, after) {
		if b.varying.Has(f) && !b.optional.Has(f) {
			findings = append(findings, Finding{Kind: Failed, Field: f, Message: "changed when the controller restarted"})
		}
	}
	return findings
}
