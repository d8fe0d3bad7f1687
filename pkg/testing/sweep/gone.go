package sweep

import (
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// goneEntry is one entry of Step.Gone. An entry that never matches an object can be misspelled, or
// can state that the object is never created, so the report lists it without failing the sweep.
type goneEntry struct {
	step, index int
	name        string // such as "Secret/token"
}

func (e goneEntry) String() string {
	return fmt.Sprintf("%s (step %d, entry %d)", e.name, e.step+1, e.index+1)
}

// goneEntries returns the entries of Step.Gone of all steps.
func (c *checker) goneEntries() (entries []goneEntry) {
	for n, step := range c.executor.steps {
		for i, pattern := range step.gone {
			entries = append(entries, goneEntry{n, i, c.normalizer.NameOf(pattern)})
		}
	}
	return entries
}

// recordGoneMatches removes from c.result.unmatchedGone each entry that matches an object in h or
// in the cluster. h lacks the objects that only other controllers write, and the cluster lacks the
// objects that existed only during a step.
func (c *checker) recordGoneMatches(h history) error {
	var unmatched []goneEntry
	for _, entry := range c.result.unmatchedGone {
		pattern := c.executor.steps[entry.step].gone[entry.index]
		key, err := c.scope.cluster.keyOf(pattern, c.scope.namespace)
		var objects Objects
		if err == nil {
			objects, err = c.scope.cluster.list(c.ctx, key)
		}
		// A later step or the upgrade can still install the CRD.
		if err != nil && !meta.IsNoMatchError(err) && !apierrors.IsNotFound(err) {
			return err
		}
		for _, e := range h {
			if e.id.resource == key.resource.GroupResource() && e.id.namespace == key.namespace {
				objects = append(objects, e.object)
			}
		}
		if !slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool { return selects(pattern, o) }) {
			unmatched = append(unmatched, entry)
		}
	}
	c.result.unmatchedGone = unmatched
	return nil
}

// neverMatched returns the entries of Step.Gone that matched no object in any of the given runs.
// These must be runs without faults. It ignores a run that ended before the last of steps.
func neverMatched(runs []*result, steps int) []goneEntry {
	var entries []goneEntry
	isFirst := true
	for _, run := range runs {
		if _, isComplete := run.observations[steps-1]; !isComplete {
			continue
		}
		if isFirst {
			entries, isFirst = slices.Clone(run.unmatchedGone), false
		}
		entries = slices.DeleteFunc(entries, func(e goneEntry) bool { return !slices.Contains(run.unmatchedGone, e) })
	}
	return entries
}
