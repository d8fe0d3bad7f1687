package sweep

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// baseline holds the expected behavior of the controller: the object states and the requests that
// all runs without faults have in common.
type baseline struct {
	*compare.Baseline
	commonRequests
	secrets []string // Secret data to redact from the expected values
}

// commonRequests holds the requests that the controller sent in every run without faults.
type commonRequests struct {
	// writes lists the write requests, except for writes during startup.
	writes []writeID
	// reads lists the GET and LIST requests, except for watches and for reads during startup.
	reads []readID
	// occasional describes the requests that the controller sent in only some of the runs.
	occasional []string
	// listedAtStart holds the resources that the controller lists or watches during startup.
	listedAtStart sets.Set[string]
	// watched holds the resources that the controller watches and that the controller or a step
	// writes.
	watched sets.Set[string]
}

func newBaseline(runs []*result, steps int, ignore compare.IgnoreList) (*baseline, error) {
	first := runs[0]
	b := &baseline{commonRequests: findCommonRequests(runs), secrets: first.secrets}
	if len(b.writes) == 0 {
		return nil, first.errorWithTrace(errors.New("the controller did not write anything in any step"))
	}
	outcomes := make([][]compare.Outcome, len(runs))
	for i, r := range runs {
		for step := range steps {
			outcomes[i] = append(outcomes[i], r.outcomes[step])
		}
	}
	var err error
	if b.Baseline, err = compare.NewBaseline(outcomes, ignore); err != nil {
		// The error contains names but no values, so it needs no redaction.
		return nil, errors.New(err.Error() + "\n" + first.describeTrace(true))
	}
	return b, nil
}

func findCommonRequests(runs []*result) commonRequests {
	first := runs[0]
	common := commonRequests{listedAtStart: first.listedAtStart, watched: first.requests.watched.Intersection(first.written)}
	writes, reads := make([][]writeID, len(runs)), make([][]readID, len(runs))
	for i, r := range runs {
		common.listedAtStart = common.listedAtStart.Intersection(r.listedAtStart)
		for _, w := range r.requests.writes {
			if w.step != startup {
				writes[i] = append(writes[i], w.writeID)
			}
		}
		reads[i] = slices.DeleteFunc(slices.Clone(r.requests.reads), func(id readID) bool { return id.step == startup })
	}

	var occasionalWrites []writeID
	var occasionalReads []readID
	common.writes, occasionalWrites = partitionByPresence(writes)
	common.reads, occasionalReads = partitionByPresence(reads)
	for _, id := range occasionalWrites {
		common.occasional = append(common.occasional, fmt.Sprintf("%s (number %d in step %d)", id, id.nth, id.step+1))
	}
	for _, id := range occasionalReads {
		common.occasional = append(common.occasional, fmt.Sprintf("%s (in step %d)", id, id.step+1))
	}
	return common
}

// partitionByPresence splits the items of the given lists into two groups. inAll holds the items
// that appear in every list, and inSome holds all other items. Each item is returned once, in order
// of first appearance.
func partitionByPresence[T comparable](lists [][]T) (inAll, inSome []T) {
	seen := sets.New[T]()
	for _, item := range slices.Concat(lists...) {
		switch {
		case seen.Has(item):
		case slices.ContainsFunc(lists, func(list []T) bool { return !slices.Contains(list, item) }):
			inSome = append(inSome, item)
		default:
			inAll = append(inAll, item)
		}
		seen.Insert(item)
	}
	return inAll, inSome
}

// describeWrites returns a one-line summary of the writes that the controller sends in the given
// step.
func (c commonRequests) describeWrites(step int) string {
	var writes []string
	for _, w := range c.writes {
		if w.step == step {
			writes = append(writes, w.String())
		}
	}
	return fmt.Sprintf("step %d leads to: %s", step+1, cmp.Or(compare.Summarize(writes, 8), "no write"))
}
