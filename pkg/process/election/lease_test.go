package election

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

const selectionError = "Sharing a Lease with a leader that selects other objects"

func TestStandbyWithAnotherSelectionLogsAnErrorAndTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		leader := startReplica(t, server, Options{Selection: "--namespaces=a"})
		standby := startReplica(t, server, Options{Selection: "--namespaces=b"})
		checkLines := func(when string, r *replica, text string, want int) {
			t.Helper()
			if got := strings.Count(r.logged(), text); got != want {
				t.Errorf("%s: got %d lines with %q in the log %q, want %d", when, got, text, r.logged(), want)
			}
		}

		checkLines("at once", standby, selectionError, 1)
		testapi.Advance(170 * time.Second)
		checkLines("in the third minute", standby, "the leader has --namespaces=a, but this process has --namespaces=b", 3)
		checkLines("without an outage", standby, "Can reach the Lease again", 0)
		checkLines("of the leader", leader, selectionError, 0)
		leader.checkLeads("leader", true)
		standby.checkLeads("standby", false)

		leader.Cancel()
		testapi.Advance(maxAcquireInterval)
		standby.checkLeads("after the release", true)

		successor := startReplica(t, server, Options{Selection: "--namespaces=b"})
		testapi.Advance(2 * time.Minute)
		checkLines("after the takeover", standby, selectionError, 3)
		checkLines("of the next standby", successor, selectionError, 0)
	})
}

func TestSelectionThatDoesNotConflictIsNotLogged(t *testing.T) {
	for name, test := range map[string]struct {
		first, second string
		isReleased    bool
	}{
		"equal selections":     {first: "a", second: "a"},
		"the leader has none":  {second: "a"},
		"the standby has none": {first: "a"},
		"a released Lease":     {first: "a", second: "b", isReleased: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := testapi.NewServer()
				first := startReplica(t, server, Options{Selection: test.first})
				if test.isReleased {
					first.Cancel()
					<-first.Done
				}

				second := startReplica(t, server, Options{Selection: test.second})
				testapi.Advance(2 * time.Minute)

				second.checkLeads("the second replica", test.isReleased)
				if got := first.logged() + second.logged(); strings.Contains(got, selectionError) {
					t.Errorf("got the log %q, want no error about the selection", got)
				}
			})
		})
	}
}

func TestAddedLabelsAreWrittenWithTheNextRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server, Options{})
		r.AddLabels(map[string]string{"early": "1"})
		r.start()

		r.AddLabels(map[string]string{"late": "2"})
		testapi.Advance(retryPeriod)

		if diff := cmp.Diff(map[string]string{"early": "1", "late": "2"}, server.List("leases")[0].GetLabels()); diff != "" {
			t.Errorf("labels (-want +got):\n%s", diff)
		}
	})
}
