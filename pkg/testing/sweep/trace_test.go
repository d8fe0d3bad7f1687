package sweep

import (
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTraceCollapsesRepeatedLines(t *testing.T) {
	tr := &trace{log: io.Discard}
	add := func(verb, object, subresource string, paths ...string) {
		tr.add(action{text: verb + " " + object, paths: paths, isFrequent: subresource == "status"})
	}

	tr.addHeading("step 1")
	add("create", "Pod/a-*", "")
	add("create", "Pod/a-*", "")
	for range 30 {
		add("update", "Foo/a", "status", ".status.conditions[Ready].lastTransitionTime", ".status.observedGeneration")
		tr.add(action{text: "rejected PUT foos/a because of a conflict", isFrequent: true})
	}
	add("update", "Foo/a", "status", ".status.conditions[Ready].lastTransitionTime", ".status.conditions[Ready].status")
	add("delete", "Pod/a-*", "")
	add("create", "Pod/a-*", "")
	tr.addFault("a crash")
	add("update", "Foo/a", "status", ".status.lastSyncTime")

	want := []string{
		"step 1",
		"  create Pod/a-* (2 times)",
		"  update Foo/a (31 times): .status.conditions[Ready].status",
		"  rejected PUT foos/a because of a conflict (30 times)",
		"  delete Pod/a-*",
		"  create Pod/a-*",
		"FAULT: a crash",
		"  update Foo/a: .status.lastSyncTime",
	}
	if diff := cmp.Diff(want, tr.lines(strings.Clone)); diff != "" {
		t.Errorf("the trace (-want +got):\n%s", diff)
	}
}
