package sweep

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
)

// outcome is what a step has led to.
type outcome struct {
	state state
	churn churn // since the start of the run
}

// churn counts how often the controller has created, deleted or rolled out each object.
type churn map[action]int

type action struct{ object, participle string }

// newChurn leaves out a child that is created for a deleted owner. Any controller with a stale cache does that, and the garbage
// collector undoes it.
func newChurn(writes []write, h history) churn {
	c, garbage := churn{}, sets.New[types.UID]()
	for _, w := range writes {
		switch {
		case w.stored == nil || garbage.Has(w.stored.GetUID()):
		case w.verb == "create" && h.isGarbage(w.stored):
			garbage.Insert(w.stored.GetUID())
		case w.verb == "create":
			c[action{w.object, "created"}]++
		case w.verb == "delete":
			c[action{w.object, "deleted"}]++
		case w.isRollout:
			c[action{w.object, "rolled out"}]++
		}
	}
	return c
}

// difference is harm: a way in which a run is worse than the reference.
type difference struct {
	field
	text      string   // unless it is about values
	got, want []string // of the field
}

// reference is what the runs without faults have in common.
type reference struct {
	outcomes []outcome // of each step, with the most churn of any run
	writes   []writeID // that all runs have made
	atStart  sets.Set[string]
	watched  sets.Set[string] // resources that the controller watches, and that it or a step writes

	varying  sets.Set[field] // have other values in each run
	optional sets.Set[field] // are missing in some runs
	ignored  ignoreList

	secrets []string // that outcomes may contain
}

func newReference(runs []*run, ignored ignoreList) (*reference, error) {
	first := runs[0]
	ref := &reference{
		atStart: first.readAtStart, watched: first.observer.watchedResources().Intersection(first.recorder.resources()),
		varying: sets.New[field](), optional: sets.New[field](), ignored: slices.Clone(ignored), secrets: first.secretTexts(),
	}
	for _, w := range first.journal.allWrites() {
		lacksIt := func(r *run) bool {
			return !slices.ContainsFunc(r.journal.allWrites(), func(other write) bool { return other.writeID == w.writeID })
		}
		if w.step >= 0 && !slices.ContainsFunc(runs, lacksIt) {
			ref.writes = append(ref.writes, w.writeID)
		}
	}
	if len(ref.writes) == 0 {
		return nil, first.explain(errors.New("the controller has written nothing in any step"))
	}
	for step := range first.steps {
		merged := outcome{first.outcomes[step].state, maps.Clone(first.outcomes[step].churn)}
		for _, r := range runs[1:] {
			ref.atStart = ref.atStart.Intersection(r.readAtStart)
			if err := ref.merge(merged, r.outcomes[step]); err != nil {
				return nil, r.explain(fmt.Errorf("after step %d: %w", step+1, err))
			}
		}
		ref.outcomes = append(ref.outcomes, merged)
	}
	return ref, nil
}

// describeWrites lists the writes of a step.
func (ref *reference) describeWrites(step int) string {
	var writes []string
	for _, w := range ref.writes {
		if w.step == step {
			writes = append(writes, strings.TrimSpace(w.verb+" "+w.object+" "+w.part))
		}
	}
	return fmt.Sprintf("step %d leads to: %s", step+1, cmp.Or(summarize(writes, 8), "no write"))
}

// merge learns from another outcome of the same step.
func (ref *reference) merge(merged, other outcome) error {
	for a, count := range other.churn {
		merged.churn[a] = max(merged.churn[a], count)
	}
	differing := differingFields(merged.state, other.state)
	for _, f := range differing {
		for _, g := range differing {
			if len(other.state[f]) == 0 && len(merged.state[g]) == 0 {
				ref.ignored = append(ref.ignored, varyingKey(f, g)...)
			}
		}
		if f.path == "" && !ref.ignored.has(f) {
			return fmt.Errorf("one run without faults has %d of %s and another %d: "+
				"if the step takes longer, give it a want or raise settle, or else ignore the object",
				len(merged.state[f]), f, len(other.state[f]))
		}
		ref.varying.Insert(f)
		if len(merged.state[f]) != len(other.state[f]) {
			ref.optional.Insert(f)
		}
	}
	return nil
}

var pathElement = regexp.MustCompile(`\[[^\]]*\]|\.[^.\[]*`)

// varyingKey returns a pattern for two fields that differ only in one key, as .status.pods[web-x7k2p] and .status.pods[web-4rsbw] do.
// Each run has another such key, so none of them can be compared.
func varyingKey(a, b field) ignoreList {
	elements, others := pathElement.FindAllString(a.path, -1), pathElement.FindAllString(b.path, -1)
	if a.object != b.object || len(elements) != len(others) {
		return nil
	}
	expression, keys := "^"+regexp.QuoteMeta(a.object)+" ", 0
	for i, element := range elements {
		if element == others[i] {
			expression += regexp.QuoteMeta(element)
		} else {
			expression, keys = expression+"("+pathElement.String()+")", keys+1
		}
	}
	if keys != 1 {
		return nil
	}
	return ignoreList{regexp.MustCompile(expression + "$")}
}

// compareState returns the differences from the state after a step.
func (ref *reference) compareState(step int, got state) (differences []difference) {
	want := ref.outcomes[step].state
	for _, f := range differingFields(want, got) {
		isMasked := ref.optional.Has(f) || ref.varying.Has(f) && len(got[f]) == len(want[f])
		if !isMasked && !ref.ignored.has(f) {
			differences = append(differences, difference{field: f, got: got[f], want: want[f]})
		}
	}
	return differences
}

// compareChurn returns what has happened more often up to a step than without faults.
func (ref *reference) compareChurn(step int, got churn) (differences []difference) {
	for a, count := range got {
		subject := field{object: a.object}
		if want := ref.outcomes[step].churn[a]; count > want && !ref.ignored.has(subject) {
			text := fmt.Sprintf("%s %s, and without faults %s", a.participle, howOften(count), howOften(want))
			differences = append(differences, difference{field: subject, text: text})
		}
	}
	slices.SortFunc(differences, func(a, b difference) int { return strings.Compare(a.object+a.text, b.object+b.text) })
	return differences
}

func howOften(n int) string {
	if n < 3 {
		return []string{"never", "once", "twice"}[n]
	}
	return fmt.Sprint(n, " times")
}

// leftovers returns the differences that are harm even if the controller has skipped a step: more objects of a kind, or more fields
// of an object, than without faults. All else may be a record of history, such as the number of a revision.
func leftovers(differences []difference) []difference {
	group := func(d difference) string {
		if d.path != "" {
			return d.object
		}
		kind, _, _ := strings.Cut(d.object, "/")
		return kind
	}
	surplus := map[string]int{}
	for _, d := range differences {
		surplus[group(d)] += len(d.got) - len(d.want)
	}
	return slices.DeleteFunc(slices.Clone(differences), func(d difference) bool {
		return len(d.got) <= len(d.want) || surplus[group(d)] <= 0
	})
}

// isHistory returns a function that tells which differences after a step come from skipping an earlier one. They are in what also
// differs in skipped, the state of a controller that has missed that step entirely, and are not leftovers.
func (ref *reference) isHistory(step int, skipped state, leftovers []difference) func(difference) bool {
	history := sets.New(differingFields(ref.outcomes[step].state, skipped)...)
	return func(d difference) bool {
		isLeftover := slices.ContainsFunc(leftovers, func(other difference) bool { return other.field == d.field })
		return !isLeftover && (history.Has(d.field) || history.Has(field{object: d.object}))
	}
}

// regenerated returns the random values, such as passwords, that differ between two states of one run.
func (ref *reference) regenerated(before, after state) (differences []difference) {
	for _, f := range differingFields(before, after) {
		if ref.varying.Has(f) && !ref.optional.Has(f) && !ref.ignored.has(f) {
			differences = append(differences, difference{field: f, text: "has changed with the restart"})
		}
	}
	return differences
}
