package election

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// The tests in this file use the timings of Kubernetes components.
const (
	shortLease    = 15 * time.Second
	shortDeadline = 10 * time.Second
)

// memoryLock is a Lease that nobody holds at first.
type memoryLock struct {
	resourcelock.Interface
	record resourcelock.LeaderElectionRecord
	// renewalsTimeOut makes each renewal time out after a second. The Lease can still be acquired
	// and released.
	renewalsTimeOut bool
	// isDown makes each read fail.
	isDown atomic.Bool
}

func (l *memoryLock) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	if l.isDown.Load() {
		return nil, nil, syscall.ECONNREFUSED
	}
	return new(l.record), []byte(l.record.HolderIdentity), nil
}

func (l *memoryLock) Update(_ context.Context, r resourcelock.LeaderElectionRecord) error {
	if l.renewalsTimeOut && r.HolderIdentity == l.record.HolderIdentity {
		time.Sleep(time.Second)
		return errors.New("timeout")
	}
	l.record = r
	return nil
}

// newElection returns an Election whose Lease is in memory.
func newElection(t *testing.T) (*Election, *memoryLock) {
	t.Helper()
	e, err := New(&rest.Config{}, Options{Lease: testLease, LeaseDuration: shortLease})
	if err != nil {
		t.Fatal(err)
	}
	e.lockFile.directory = t.TempDir()
	lock := &memoryLock{Interface: e.fence.Interface}
	e.fence.Interface = lock
	return e, lock
}

// acceptAll is a transport that responds to every request with status 200.
type acceptAll struct{}

func (acceptAll) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestWritesAreAllowedOnlyWhileTheLeaseIsHeld(t *testing.T) {
	renewed := func(age time.Duration) func(*Election) {
		return func(e *Election) { e.fence.deadline.Store(new(time.Now().Add(shortDeadline - age))) }
	}
	startAndStop := func(e *Election) {
		stop := e.Start(context.Background())
		stop()
	}
	tests := []struct {
		name         string
		disabled     bool
		prepare      func(*Election)
		wantWriteErr error
	}{
		{name: "never acquired", prepare: func(*Election) {}, wantWriteErr: errNotLeader},
		{name: "just renewed", prepare: renewed(0)},
		{name: "just before the renew deadline", prepare: renewed(shortDeadline - time.Nanosecond)},
		{name: "at the renew deadline", prepare: renewed(shortDeadline), wantWriteErr: errNotLeader},
		{name: "disabled", disabled: true, prepare: func(*Election) {}},
		{name: "disabled and stopped", disabled: true, prepare: startAndStop, wantWriteErr: errNotLeader},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, _ := newElection(t)
				if test.disabled {
					e = newReplica(t, acceptAll{}, Options{Disabled: true}).Election
				}
				test.prepare(e)
				transport := e.RejectNonLeaderWrites(acceptAll{})

				if _, err := transport.RoundTrip(httptest.NewRequest(http.MethodGet, "/", nil)); err != nil {
					t.Errorf("GET: got the error %v, want none", err)
				}
				for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
					if _, err := transport.RoundTrip(httptest.NewRequest(method, "/", nil)); !errors.Is(err, test.wantWriteErr) {
						t.Errorf("%s: got the error %v, want %v", method, err, test.wantWriteErr)
					}
				}
			})
		})
	}
}

func TestLeaderThatCannotRenewStopsAtTheDeadlineAndDoesNotRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, lock := newElection(t)
		lock.renewalsTimeOut = true
		stop := e.Start(t.Context())

		testapi.Advance(shortDeadline - time.Millisecond)
		if !e.IsLeader() {
			t.Error("just before the renew deadline: IsLeader is false, want true")
		}
		testapi.Advance(time.Millisecond)
		if e.IsLeader() {
			t.Error("at the renew deadline: IsLeader is true, want false")
		}
		stop()
		if got, want := lock.record.HolderIdentity, lock.Identity(); got != want {
			t.Errorf("got the holder %q, want %q: the Lease may be another's by now, and must not be released",
				got, want)
		}
	})
}

// When a suspended process resumes, its deadline has passed, and its goroutines and timers wake up
// in any order.
func TestResumedLeaderDoesNotRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, lock := newElection(t)
		stop := e.Start(t.Context())
		defer stop()
		testapi.Advance(time.Second)
		renewed := lock.record.RenewTime

		e.fence.deadline.Store(new(time.Now())) // the deadline passes before the timer fires

		if e.IsLeader() {
			t.Error("IsLeader is true, want false before the timer has fired")
		}
		testapi.Advance(shortDeadline)
		if got := lock.record.RenewTime; !got.Equal(&renewed) {
			t.Errorf("got a renewal at %s, want none after that at %s", got, renewed)
		}
		select {
		case <-e.fence.lost.Done():
		default:
			t.Error("the Lease does not count as lost, want it lost")
		}
	})
}

func TestOutageIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, lock := newElection(t)
		lock.isDown.Store(true)
		logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
		defer e.Start(klog.NewContext(t.Context(), logger))()

		testapi.Advance(170 * time.Second)
		lock.isDown.Store(false)
		testapi.Advance(10 * time.Second)

		var got []string
		for _, entry := range logger.GetSink().(ktesting.Underlier).GetBuffer().Data() {
			if entry.Err != nil {
				got = append(got, entry.Err.Error())
			} else if strings.HasSuffix(entry.Message, "again") {
				got = append(got, entry.Message)
			}
		}
		want := []string{"connection refused", "connection refused", "connection refused", "Can reach the Lease again"}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("errors and recoveries in the log (-want +got):\n%s", diff)
		}
	})
}

func TestNewNamesTheInvalidOption(t *testing.T) {
	for name, test := range map[string]struct {
		config  rest.Config
		options Options
		want    string
	}{
		"the shortest Lease": {options: Options{Lease: testLease, LeaseDuration: MinLeaseDuration}},
		"disabled":           {options: Options{Disabled: true}},
		"no namespace": {
			options: Options{Lease: cache.ObjectName{Name: "test"}},
			want:    `Options.Lease is "test"`,
		},
		"no name": {
			options: Options{Lease: cache.ObjectName{Namespace: "system"}},
			want:    `Options.Lease is "system/"`,
		},
		"too short": {
			options: Options{Lease: testLease, LeaseDuration: 4 * time.Second},
			want:    "Options.LeaseDuration is 4s",
		},
		"a fraction": {
			options: Options{Lease: testLease, LeaseDuration: 5900 * time.Millisecond},
			want:    "want whole seconds",
		},
		"an invalid config": {
			config:  rest.Config{Host: "http://a b"},
			options: Options{Lease: testLease},
			want:    "host must be a URL",
		},
	} {
		_, err := New(&test.config, test.options)
		testapi.CheckError(t, name, err, test.want)
	}
}
