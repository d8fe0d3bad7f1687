package sweep

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/util/sets"
)

// fault is what goes wrong in a run. Its zero value is no fault.
type fault struct {
	name  string
	step  int
	after *writeID // it strikes after this write, or with nil before the step

	restart bool   // instead, the controller restarts when it is at rest after the step
	crash   bool   // the controller is down while the fault lasts
	lose    bool   // the response to the write
	late    string // the resource whose watches deliver nothing while the fault lasts, or allResources
	until   end
}

const allResources = "all"

// end says when a fault ends.
type end int

const (
	atOnce      end = iota
	nextRequest     // during the controller's next request, and so in the middle of a reconcile; or else atRest
	atRest
	nextStep // when the user has also taken the next step, and all is at rest again
)

// faultsOfWrites are the faults that follow each write. A late of "written" stands for the resource of the write.
var faultsOfWrites = []fault{
	{name: "crash", crash: true},
	{name: "lost", lose: true},
	{name: "late", late: "written", until: atRest},
	{name: "catch-up", late: "written", until: nextRequest},
	{name: "lost-late", lose: true, late: "written", until: nextStep},
	{name: "down", crash: true, until: nextStep},
	{name: "late-all", late: allResources, until: nextStep},
}

// skipFault makes the controller miss a step entirely: it is down during that one and the next.
func skipFault(step int) fault {
	return fault{name: fmt.Sprintf("step%d-down-for-two-steps", step+1), step: step, crash: true, until: nextStep}
}

// listFaults returns a fault for each run, simplest first for each step.
func listFaults(steps []Step, ref *reference) (faults []fault) {
	for n, step := range steps {
		if step.NoFaults {
			continue
		}
		isLast := n == len(steps)-1
		add := func(f fault) {
			f.step, f.name = n, fmt.Sprintf("step%d-%s", n+1, f.name)
			for slices.ContainsFunc(faults, func(other fault) bool { return other.name == f.name }) {
				f.name += "-other" // the names of two objects differ only in punctuation
			}
			faults = append(faults, f)
		}
		add(fault{name: "restart", restart: true})
		add(fault{name: "down", crash: true, until: atRest})
		if !isLast {
			faults = append(faults, skipFault(n))
		}
		for _, resource := range append(sets.List(ref.watched), allResources) {
			add(fault{name: "late-" + toName(resource), late: resource, until: nextStep})
		}
		for _, w := range ref.writes {
			for _, f := range faultsOfWrites {
				isUnwatched := f.late == "written" && !ref.watched.Has(w.resource)
				needsNextStep := f.until == nextStep && !f.lose // without one it is the same as another fault
				if w.step != n || isUnwatched || isLast && needsNextStep {
					continue
				}
				if f.late == "written" {
					f.late = w.resource
				}
				f.after, f.name = &w, f.name+"-after-"+w.name()
				add(f)
			}
		}
	}
	return faults
}

func (w writeID) name() string {
	name := toName(w.verb + " " + w.object + " " + w.part)
	if w.nth > 1 {
		name += fmt.Sprint("-", w.nth)
	}
	return name
}

var punctuation = regexp.MustCompile(`[^A-Za-z0-9]+`)

// toName returns a text that needs no quoting in a shell or in go test's -run.
func toName(text string) string { return strings.Trim(punctuation.ReplaceAllString(text, "-"), "-") }

// describe says what happens when the fault strikes.
func (f fault) describe() string {
	var parts []string
	switch {
	case f.restart:
		parts = append(parts, "the controller crashes at rest")
	case f.crash && f.after != nil:
		parts = append(parts, "the controller crashes before it has the response")
	case f.crash:
		parts = append(parts, "the controller goes down")
	case f.lose:
		parts = append(parts, "the controller gets a timeout instead of the response")
	}
	if f.late == allResources {
		parts = append(parts, "all watches fall behind")
	} else if f.late != "" {
		parts = append(parts, "the watch of "+f.late+" falls behind")
	}
	return strings.Join(parts, ", and ")
}

// faultState says how far the fault of a run has got. The run and the controller's requests share it.
type faultState struct {
	mu        sync.Mutex
	hasStruck bool
	catchUp   func() // while watches are late
}

func (s *faultState) strike(catchUp func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasStruck, s.catchUp = true, catchUp
}

func (s *faultState) struck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasStruck
}

// takeCatchUp returns the function that lets late watches catch up, to its first caller. Others get nil.
func (s *faultState) takeCatchUp() (catchUp func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	catchUp, s.catchUp = s.catchUp, nil
	return catchUp
}
