package sweep

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/external"
)

// baseline holds the expected behavior of the controller: the object states and the requests that
// all runs without faults have in common.
type baseline struct {
	*compare.Baseline
	commonRequests
	secrets []string // Secret data to redact from the expected values
}

func newBaseline(runs []*result, steps int, ignore compare.IgnoreList) (*baseline, error) {
	first := runs[0]
	b := &baseline{commonRequests: findCommonRequests(runs), secrets: first.secrets}
	if len(b.writes) == 0 {
		return nil, first.errorWithTrace("the controller did not write anything in any step")
	}
	observations := make([][]compare.Observation, len(runs))
	for i, r := range runs {
		for step := range steps {
			observations[i] = append(observations[i], r.observations[step])
		}
	}
	var err error
	if b.Baseline, err = compare.NewBaseline(observations, ignore); err != nil {
		// The error contains names but no values, so it needs no redaction.
		return nil, first.errorWithTrace(err.Error())
	}
	return b, nil
}

func findCommonRequests(runs []*result) commonRequests {
	first := runs[0]
	common := commonRequests{listedAtStart: first.listedAtStart, watched: first.requests.watched.Intersection(first.written)}
	var logs []external.Log
	for _, r := range runs {
		logs = append(logs, r.external)
	}
	common.calls = external.NewBaseline(logs)
	redact := newRedactor(first.secrets)
	writes := make([][]writeID, len(runs))
	reads := make([][]readID, len(runs))
	for i, r := range runs {
		common.listedAtStart = common.listedAtStart.Intersection(r.listedAtStart)
		for _, w := range r.requests.writes {
			if w.step != startup {
				writes[i] = append(writes[i], w.writeID)
			}
		}
		reads[i] = slices.Clone(r.requests.reads)
		for _, call := range common.calls.OtherCalls(r.external) {
			reads[i] = append(reads[i], readID{call.Step, externalResource, redact(call.String()), call})
		}
		reads[i] = slices.DeleteFunc(reads[i], func(id readID) bool { return id.step == startup })
	}
	var occasionalReads []string
	common.writes, common.occasional = partitionByPresence(writes)
	common.reads, occasionalReads = partitionByPresence(reads)
	common.occasional = append(common.occasional, occasionalReads...)
	return common
}

// partitionByPresence splits the requests of several runs into two groups. inAll holds the requests
// that every run sent, in the order of the first run. inSome describes all other requests.
func partitionByPresence[ID writeID | readID](runs [][]ID) (inAll []ID, inSome []string) {
	for _, id := range slices.Concat(runs...) {
		if slices.ContainsFunc(runs, func(sent []ID) bool { return !slices.Contains(sent, id) }) {
			inSome = append(inSome, fmt.Sprint(id))
		} else if !slices.Contains(inAll, id) {
			inAll = append(inAll, id)
		}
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
