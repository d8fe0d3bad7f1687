package sweep

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// fault describes what goes wrong in a run. The zero value is no fault.
type fault struct {
	name  string
	step  int
	start faultStart
	write writeID // The write for afterWrite and insteadOfWrite.
	read  readID  // The read for insteadOfRead.

	crashes        bool   // The controller is down while the fault lasts.
	losesResponse  bool   // The write is stored, but the controller gets a timeout.
	delayedWatches string // The resource whose watches deliver nothing while the fault lasts.
	end            faultEnd
}

// These values of fault.delayedWatches are not the name of a resource.
const (
	allResources    = "all"
	writtenResource = "written" // listFaults replaces this with the resource of the write.
)

// faultStart says when a fault is injected.
type faultStart int

const (
	never          faultStart = iota
	beforeStep                // Before the user takes the step.
	afterStep                 // When the controller is at rest after the step.
	afterWrite                // When the API server has stored the write.
	insteadOfWrite            // The write gets a 500, and is not stored.
	insteadOfRead             // The read gets a 500.
	atUpgrade                 // Another version takes over after the step.
)

// faultEnd says when a fault ends.
type faultEnd int

const (
	atOnce      faultEnd = iota
	nextRequest          // During the controller's next request, or at rest if it sends none.
	whenIdle             // When the cluster is idle.
	nextStep             // When the user has also taken the next step, and the cluster is idle again.
)

// writeFaults lists the faults that are tried for each write.
var writeFaults = []fault{
	{name: "crash-after", start: afterWrite, crashes: true},
	{name: "lost-after", start: afterWrite, losesResponse: true},
	{name: "failed", start: insteadOfWrite},
	{name: "late-after", start: afterWrite, delayedWatches: writtenResource, end: whenIdle},
	{name: "catch-up-after", start: afterWrite, delayedWatches: writtenResource, end: nextRequest},
	{name: "lost-late-after", start: afterWrite, losesResponse: true, delayedWatches: writtenResource, end: nextStep},
	{name: "down-after", start: afterWrite, crashes: true, end: nextStep},
	{name: "late-all-after", start: afterWrite, delayedWatches: allResources, end: nextStep},
}

// skipFault returns the fault that makes the controller skip a step entirely, because it is down
// during that step and the next.
func skipFault(step int) fault {
	name := fmt.Sprintf("step%d-down-for-two-steps", step+1)
	return fault{name: name, step: step, start: beforeStep, crashes: true, end: nextStep}
}

// listFaults returns one fault for each run, given the requests that all baseline runs have sent.
func listFaults(steps []Step, common commonRequests) (faults []fault) {
	for n, step := range steps {
		if step.NoFaults {
			continue
		}
		isLast := n == len(steps)-1
		add := func(f fault) {
			f.step, f.name = n, fmt.Sprintf("step%d-%s", n+1, toName(f.name))
			for slices.ContainsFunc(faults, func(other fault) bool { return other.name == f.name }) {
				f.name += "-other" // The names of two objects differ only in their punctuation.
			}
			faults = append(faults, f)
		}

		add(fault{name: "restart", start: afterStep, crashes: true})
		add(fault{name: "down", start: beforeStep, crashes: true, end: whenIdle})
		if !isLast {
			faults = append(faults, skipFault(n))
		}
		for _, resource := range append(sets.List(common.watched), allResources) {
			add(fault{name: "late-" + resource, start: beforeStep, delayedWatches: resource, end: nextStep})
		}
		for _, w := range common.writes {
			if w.step == n {
				for _, f := range faultsOfWrite(w, common.watched.Has(w.resource), isLast) {
					add(f)
				}
			}
		}
		for _, read := range common.reads {
			if read.step == n {
				add(fault{name: "failed-" + read.String(), start: insteadOfRead, read: read})
			}
		}
	}
	return faults
}

// faultsOfWrite returns the writeFaults that make sense for one write.
func faultsOfWrite(w writeID, isWatched, isInLastStep bool) (faults []fault) {
	for _, f := range writeFaults {
		needsNextStep := f.end == nextStep && !f.losesResponse // It would repeat another fault otherwise.
		if f.delayedWatches == writtenResource && !isWatched || needsNextStep && isInLastStep {
			continue
		}
		if f.delayedWatches == writtenResource {
			f.delayedWatches = w.resource
		}
		f.write, f.name = w, f.name+"-"+w.String()
		if w.nth > 1 {
			f.name += fmt.Sprint("-", w.nth)
		}
		faults = append(faults, f)
	}
	return faults
}

var punctuation = regexp.MustCompile(`[^A-Za-z0-9]+`)

// toName turns a text into a name that needs no quoting in a shell or in go test's -run.
func toName(text string) string { return strings.Trim(punctuation.ReplaceAllString(text, "-"), "-") }

// describe says what happens when the fault is injected.
func (f fault) describe() string {
	var parts []string
	switch {
	case f.start == atUpgrade:
		parts = append(parts, "the CRDs are updated, and the new version takes over")
	case f.start == insteadOfWrite:
		parts = append(parts, f.write.String()+" fails with status 500, and is not stored")
	case f.start == insteadOfRead:
		parts = append(parts, f.read.String()+" fails with status 500")
	case f.crashes && f.start == afterStep:
		parts = append(parts, "the controller crashes at rest")
	case f.crashes && f.start == afterWrite:
		parts = append(parts, "the controller crashes before it has the response")
	case f.crashes:
		parts = append(parts, "the controller goes down")
	case f.losesResponse:
		parts = append(parts, "the controller gets a timeout instead of the response")
	}
	if f.delayedWatches == allResources {
		parts = append(parts, "all watches fall behind")
	} else if f.delayedWatches != "" {
		parts = append(parts, "the watch of "+f.delayedWatches+" falls behind")
	}
	return strings.Join(parts, ", and ")
}

// complexity returns a number that is lower for a fault whose trace is easier to follow.
func (f fault) complexity() int {
	if f.delayedWatches != "" {
		return 2*int(f.end) + 1
	}
	return 2 * int(f.end)
}
