package sweep

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// invariantField is the subject of each error of Scenario.Invariant.
var invariantField = field{object: "the invariant"}

// judgeStep waits until a step is complete, and notes its outcome and any harm. The right state has to last for some silence.
func (r *run) judgeStep(n int, silence time.Duration) error {
	var differences []difference
	var got state
	isComplete, err := r.waitFor(func() (_ bool, err error) {
		if r.activity.silence() < silence {
			return false, nil
		}
		var isCertain bool
		got = r.currentState()
		differences, isCertain = r.compareState(n, got)
		if len(differences) > 0 || !isCertain && r.activity.silence() < r.Settle {
			return false, nil
		}
		if !r.hasSkipped { // what a step wants may depend on the one before
			differences, err = r.unmetWants(r.ctx, n)
		}
		return len(differences) == 0 && r.activity.silence() >= silence, err
	})
	if err != nil {
		return err
	}
	if !isComplete && r.reference == nil && len(differences) > 0 {
		return fmt.Errorf("step %d does not work even without faults: %s: %s", n+1, differences[0].object, differences[0].text)
	}

	history := r.recorder.history()
	r.outcomes[n] = outcome{got, newChurn(r.journal.allWrites(), history)}
	r.previous = history.latest()
	if r.Invariant != nil {
		if err := history.replay(r.Invariant); err != nil {
			text := newNormalizer(r.namespace, r.previous)(err.Error()) // so that runs with one cause agree
			r.harm = append(r.harm, difference{field: invariantField, text: text})
		}
	}
	if !isComplete && len(differences) == 0 {
		differences = []difference{r.neverAtRest()}
	}
	if r.reference != nil {
		r.harm = append(r.harm, r.reference.compareChurn(n, r.outcomes[n].churn)...)
	}
	r.harm, r.harmStep = slices.Concat(r.harm, differences), n
	return nil
}

func (r *run) currentState() state {
	withStatus := map[string]bool{}
	for _, w := range r.journal.allWrites() {
		withStatus[w.object] = withStatus[w.object] || w.isOfStatus
	}
	return newState(r.namespace, r.recorder.history().latest(), r.previous, withStatus)
}

// compareState returns what is wrong with the state after a step. If that is nothing, but the state is not certain to be the final
// one, only a longer silence shows that the step is complete.
func (r *run) compareState(n int, got state) (_ []difference, isCertain bool) {
	if r.reference == nil {
		return nil, false
	}
	differences := r.reference.compareState(n, got)
	if r.beforeRestart != nil && n == r.fault.step {
		differences = append(differences, r.reference.regenerated(r.beforeRestart, got)...)
	}
	if len(differences) == 0 || !r.hasSkipped {
		return differences, true
	}
	if n == r.fault.step+1 { // a rollout may be that of the step before
		differences = slices.DeleteFunc(differences, func(d difference) bool { return d.path == rolloutPath })
	}
	left := leftovers(differences)
	if r.steps[r.fault.step+1].propagation == metav1.DeletePropagationOrphan { // the user has asked for them
		left = nil
	}
	skipped, isKnown := r.afterSkip[n]
	if !isKnown {
		return left, false
	}
	return slices.DeleteFunc(differences, r.reference.isHistory(n, skipped.state, left)), false
}

func (r *run) neverAtRest() difference {
	d := difference{field: field{object: "the controller"}, text: "never comes to rest"}
	if writes := r.journal.allWrites(); len(writes) > 0 {
		d.text += "; its last write is " + writes[len(writes)-1].String()
	}
	return d
}
