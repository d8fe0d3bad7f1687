package sweep

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// baseline holds what the runs without faults have in common.
type baseline struct {
	*compare.Baseline
	commonRequests
	secrets []string // The data of Secrets that the expected values may contain.
}

// commonRequests holds the requests that all baseline runs have sent.
type commonRequests struct {
	writes        []writeID        // This and reads leave out the requests at startup.
	reads         []readID         // These are the GETs and LISTs, without the watches.
	occasional    []string         // This describes the requests that only some baseline runs have sent.
	listedAtStart sets.Set[string] // The resources that the controller lists or watches at startup.
	watched       sets.Set[string] // The watched resources that the controller or a step writes.
}

func newBaseline(runs []*result, steps int, ignore compare.IgnoreList) (*baseline, error) {
	first := runs[0]
	b := &baseline{commonRequests: findCommonRequests(runs), secrets: first.secrets}
	if len(b.writes) == 0 {
		return nil, first.errorWithTrace(errors.New("the controller has written nothing in any step"))
	}
	outcomes := make([][]compare.Outcome, len(runs))
	for i, r := range runs {
		for step := range steps {
			outcomes[i] = append(outcomes[i], r.outcomes[step])
		}
	}
	var err error
	if b.Baseline, err = compare.NewBaseline(outcomes, ignore); err != nil {
		return nil, errors.New(err.Error() + "\n" + first.describeTrace(true)) // The error has names, and no values.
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

// partitionByPresence returns the items that are in all lists, and those that are only in some. It
// returns each item once, in the order of its first appearance.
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

// describeWrites lists the writes of a step.
func (c commonRequests) describeWrites(step int) string {
	var writes []string
	for _, w := range c.writes {
		if w.step == step {
			writes = append(writes, w.String())
		}
	}
	return fmt.Sprintf("step %d leads to: %s", step+1, cmp.Or(compare.Summarize(writes, 8), "no write"))
}
