package child

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// In each history, several operators and a person act on a few objects whose names collide. No
// object may be adopted or deleted for an owner that it was not written for, and everything that
// the rule allows must happen.
func TestOwnershipInRandomHistories(t *testing.T) { testOwnership(t, 4) }

func testOwnership(t *testing.T, histories uint64) {
	control := plane.ForTest(t)
	installOwnerKinds(t, control)
	reached := map[verdict]int{}
	var played uint64
	for i := range histories {
		seed := *e2e.Seed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			played++
			h := newHistory(t, control, seed, reached)
			for range 150 {
				h.step()
			}
		})
	}
	t.Logf("-seed %d: %v", *e2e.Seed, reached)
	if *e2e.Seed != 1 || played < histories || t.Failed() {
		return // Other seeds can miss a rare verdict by chance.
	}
	for _, v := range allVerdicts {
		if reached[v] == 0 {
			t.Errorf("got no call in which a Set %s, want at least one: change the weights of the steps", v)
		}
	}
}

// step performs one random step, and then waits for the caches.
func (h *history) step() {
	switch n := h.random.IntN(100); {
	case n < 42:
		h.write()
	case n < 58:
		h.prune()
	case n < 70:
		h.editOwner()
	case n < 80:
		h.deleteOwner(true)
	case n < 82:
		h.deleteOwner(false)
	case n < 85:
		h.collectGarbage()
	case n < 88:
		h.release()
	case n < 96:
		h.handOver()
	default:
		h.replaceByHand()
	}
	h.waitForCaches()
}

// pickCall returns a random call for the child with the given name. Most calls resemble the last
// write of that child, because the rule is about small differences between two calls.
func (h *history) pickCall(name string) modelWrite {
	call := modelWrite{manager: pick(h.random, fieldManagers...), method: pick(h.random, "Apply", "Create")}
	owner := ownerName{pick(h.random, ownerKinds...), pick(h.random, ownerNames...)}
	if c := h.children[name]; c != nil {
		like := call
		if last := c.lastWrite(); last.modelOwner != nil {
			like = last
		}
		if c.controller != nil {
			like.modelOwner = c.controller
		}
		if like.modelOwner != nil {
			owner = ownerName{mostly(h, like.kind, owner.kind), mostly(h, like.name, owner.name)}
		}
		call.manager, call.method = mostly(h, like.manager, call.manager), mostly(h, like.method, call.method)
	}
	current := h.currentOwner(owner)
	call.caller = caller{current, int64(len(current.versions))}
	if h.random.IntN(4) == 0 {
		all := h.owners[owner]
		call.modelOwner = pick(h.random, current, all[max(0, len(all)-2)])
		call.generation = 1 + h.random.Int64N(int64(len(call.versions)))
	}
	return call
}

// mostly returns usual in three of four calls.
func mostly[T any](h *history, usual, other T) T { return pick(h.random, usual, usual, usual, other) }

// write calls Apply or Create, and compares the result with the model.
func (h *history) write() {
	name := pick(h.random, childNames...)
	call := h.pickCall(name)
	o, c := h.operatorFor(call), h.children[name]
	v := judgeWrite(c, call)
	h.reached[v]++

	desired := newConfigMap(name)
	desired.SetLabels(map[string]string{call.manager: "true"})
	desired.Object["data"] = map[string]any{call.manager: fmt.Sprint(call.generation)}
	var err error
	if call.method == "Apply" {
		_, err = o.set.Apply(h.t.Context(), call.object(), child.Unstructured(desired.Object))
	} else {
		_, err = o.set.Create(h.t.Context(), call.object(), desired)
	}
	h.logf("%v: %s %s for %v; the model %s; got error %v", o, call.method, name, call.caller, v, err)
	changed := h.readChildren()
	isWritten := slices.Contains(changed, name)
	if child.IsContested(err) && v == manages &&
		includesManager(c.writes, fieldManagers[0]) && includesManager(c.writes, fieldManagers[1]) {
		err = nil // Both operators keep applying this child.
	}

	isAdoption := v == adopts || v == mayAdopt
	isAllowed := v == creates || v == manages || v == takesOver || (isAdoption && !call.isDeleted)
	switch {
	case len(changed) > 1 || (len(changed) == 1 && !isWritten):
		h.t.Fatalf("got changes to %q, want none except to %s", changed, name)
	case err == nil && !isAllowed:
		h.t.Fatalf("got no error, want a refusal: %s was not written for this owner, or the owner is deleted", name)
	case err != nil && isWritten:
		h.t.Fatalf("got an error and a change to %s, want only one of them", name)
	case err != nil && isAdoption && call.method == "Create" && !o.selects(h.live[name]):
		// Create adds no labels to an existing object, and adopts nothing that its informer would miss.
	case err != nil:
		h.checkRefusal(v, call.caller, err)
	case v == creates:
		h.children[name] = &modelChild{controller: call.modelOwner, writes: []modelWrite{call}}
	case v == takesOver && !isWritten && len(c.writes) == 0 && o.cache == "stripped":
		// Without managedFields, Create cannot tell a person's object from a child whose annotations a Transform has dropped.
	case v != manages || isWritten:
		c.controller, c.writes = call.modelOwner, append(c.writes, call)
	}
	h.checkControllers()
	h.checkAdoptedEvents(o, isAdoption && err == nil)
}

// checkRefusal checks the error of Apply or Create.
func (h *history) checkRefusal(v verdict, owner caller, err error) {
	switch {
	case owner.isStale() && errors.Is(err, child.ErrOwnerStale):
	case v == creates || v == manages || v == takesOver || (v == adopts && !owner.isDeleted):
		h.t.Fatalf("got error %v, want none", err)
	case v == awaitsCollection:
		if !apierrors.IsConflict(err) {
			h.t.Fatalf("got error %v, want a Conflict", err)
		}
	case !apierrors.IsAlreadyExists(err):
		h.t.Fatalf("got error %v, want AlreadyExists", err)
	case (v == refusesReleased || v == refusesOrphan) && !strings.Contains(err.Error(), owner.reference()):
		h.t.Errorf("got error %v, want it to contain %s", err, owner.reference())
	}
}

// checkAdoptedEvents checks that the last call has recorded the Event Adopted if, and only if, it has adopted a child.
func (h *history) checkAdoptedEvents(o *operator, hasAdopted bool) {
	var got, want int
	for len(o.events.Events) > 0 {
		if strings.HasPrefix(<-o.events.Events, "Normal Adopted ") {
			got++
		}
	}
	if hasAdopted {
		want = 1
	}
	if got != want {
		h.t.Errorf("step %d: got %d Events with the reason Adopted, want %d", len(h.log), got, want)
	}
}

// prune calls Prune, and compares the result with the model.
func (h *history) prune() {
	target := pick(h.random, childNames...)
	call := h.pickCall(target)
	if c := h.children[target]; c != nil && c.lastWrite().generation > 1 && h.random.IntN(2) == 0 {
		call.caller = caller{c.lastWrite().modelOwner, c.lastWrite().generation - 1}
	}
	o := h.operatorFor(call)
	var keep []object
	verdicts := map[string]verdict{}
	for _, name := range childNames {
		if h.random.IntN(4) == 0 {
			keep = append(keep, newConfigMap(name))
		} else if c := h.children[name]; c != nil && o.selects(h.live[name]) {
			verdicts[name] = judgePrune(c, call.caller, call.manager, o.hasSelector)
			h.reached[verdicts[name]]++
		}
	}
	err := o.set.Prune(child.ResetFailures(h.t.Context()), call.object(), keep...)
	h.logf("%v: Prune for %v; the model says %q; got error %v", o, call.caller, verdicts, err)

	for _, name := range h.readChildren() {
		if (verdicts[name] != prunes && verdicts[name] != mayPrune) || h.live[name] != nil {
			h.t.Fatalf("got a change to %s (deleted: %t), want none", name, h.live[name] == nil)
		}
		delete(h.children, name)
	}
	h.checkAdoptedEvents(o, false)
	if call.isStale() && errors.Is(err, child.ErrOwnerStale) {
		return
	}
	var wantsError bool
	for name, v := range verdicts {
		switch {
		case v == ignores || h.live[name] == nil:
		case v == prunes:
			h.t.Fatalf("%s still exists, want it deleted", name)
		case v == sparesNewer:
			h.t.Fatalf("got error %v, want ErrOwnerStale", err)
		default:
			wantsError = true
		}
	}
	if (err != nil) != wantsError {
		h.t.Fatalf("got error %v, want an error: %t", err, wantsError)
	}
}

// checkControllers checks that the API server has the objects and the controllers of the model.
func (h *history) checkControllers() {
	for name, c := range h.children {
		if h.live[name] == nil {
			h.t.Fatalf("got no object %s, want one", name)
		}
		got := metav1.GetControllerOf(h.live[name])
		if (got == nil) != (c.controller == nil) || (got != nil && got.UID != c.controller.uid) {
			h.t.Fatalf("got the controller %v for %s, want %v", got, name, c.controller)
		}
	}
}
