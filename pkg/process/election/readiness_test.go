package election

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestStandbyIsReadyOnceItMayUseTheLeaseAndStaysReadyInAnOutage(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		synctest.Test(t, func(t *testing.T) {
			server := testapi.NewServer()
			leader := startReplica(t, server, Options{})
			var isAllowed, isDown atomic.Bool
			standby := startReplica(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
				if isDown.Load() {
					return testapi.Failure(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable)
				}
				if r.Method == method && !isAllowed.Load() {
					return testapi.Failure(http.StatusForbidden, metav1.StatusReasonForbidden)
				}
				return server.RoundTrip(r)
			}), Options{})
			checkReady := func(when string, r *replica, want bool) {
				t.Helper()
				testapi.Advance(maxAcquireInterval)
				if err := r.CheckReadiness(); (err == nil) != want {
					t.Errorf("%s, %s: got the error %v, want to be ready: %t", method, when, err, want)
				}
			}

			checkReady("the leader", leader, true)
			checkReady("before Start", newReplica(t, server, Options{}), false)
			checkReady("without an election", newReplica(t, server, Options{Disabled: true}), true)
			checkReady("without the permission", standby, false)
			checkReady("at the next probe", standby, false)
			if got := strings.Count(standby.logged(), "Cannot use the Lease"); got != 1 {
				t.Errorf("%s: got %d errors about readiness in the log, want 1", method, got)
			}
			isAllowed.Store(true)
			checkReady("with the permission", standby, true)
			isDown.Store(true)
			checkReady("during an outage", standby, true)
			leader.checkLeads("the leader", true)
		})
	}
}

func TestProcessThatCannotCreateAMissingLeaseIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := startReplica(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				return testapi.Failure(http.StatusForbidden, metav1.StatusReasonForbidden)
			}
			return server.RoundTrip(r)
		}), Options{})

		if err := r.CheckReadiness(); err == nil {
			t.Error("got no error, want one about the Lease")
		}
	})
}
