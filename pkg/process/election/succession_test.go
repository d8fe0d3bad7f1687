//go:build linux || darwin

package election

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

var seed = flag.Uint64("seed", 0, "the seed of the first random history")

const (
	yieldPeriod = 6 * time.Second
	// takeoverBound is the documented time from the restart of a killed leader until a standby leads.
	takeoverBound = 8 * time.Second
)

// container is a replica that can be frozen and killed. Containers with the same directory are in one pod.
type container struct {
	*replica
	isKilled    atomic.Bool
	frozenUntil atomic.Pointer[time.Time]
}

func newContainer(t *testing.T, server http.RoundTripper, directory string, o Options) *container {
	c := &container{}
	c.frozenUntil.Store(new(time.Now()))
	waitUntilRunning := func(r *http.Request) error {
		time.Sleep(time.Until(*c.frozenUntil.Load()))
		if c.isKilled.Load() {
			<-t.Context().Done()
			return errors.New("killed")
		}
		return r.Context().Err()
	}
	c.replica = newReplica(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
		if err := waitUntilRunning(r); err != nil {
			return nil, err
		}
		response, err := server.RoundTrip(r) // a request in flight outlives its process
		if err := waitUntilRunning(r); err != nil {
			return nil, err
		}
		return response, err
	}), o)
	c.lockFile.directory = directory
	return c
}

func startContainer(t *testing.T, server http.RoundTripper, directory string) *container {
	c := newContainer(t, server, directory, Options{})
	c.start()
	return c
}

// kill ends the requests of the container, and unlocks its file as the kernel would.
func (c *container) kill() {
	synctest.Wait()
	c.isKilled.Store(true)
	if _, err := os.Stat(c.lockFile.path()); err == nil {
		must(c.T, syscall.Flock(c.lockFile.descriptor, syscall.LOCK_UN))
	}
}

func (c *container) leads() bool { return !c.isKilled.Load() && c.IsLeader() }

// checkFile checks whether the lock file of the container exists.
func (c *container) checkFile(when string, want bool) {
	c.T.Helper()
	if _, err := os.Stat(c.lockFile.path()); (err == nil) != want {
		c.T.Errorf("%s: got the error %v for the lock file, want that it exists to be %t", when, err, want)
	}
}

func TestSuccessorClearsOnlyTheHolderAndThenYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, pod := testapi.NewServer(), t.TempDir()
		killed := newContainer(t, server, pod, Options{Selection: "old"})
		killed.AddLabels(map[string]string{"version": "old"})
		killed.start()
		killed.kill()
		want := server.List("leases")[0].DeepCopy()
		must(t, unstructured.SetNestedField(want.Object, "", "spec", "holderIdentity"))
		successor := newContainer(t, server, pod, Options{Selection: "new"})
		successor.AddLabels(map[string]string{"version": "new"})
		start := time.Now()

		defer successor.Start(t.Context())()

		if got := time.Since(start); got != headStart {
			t.Errorf("Start returned after %s, want %s", got, headStart)
		}
		testapi.Advance(yieldPeriod - headStart - time.Millisecond)
		got := server.List("leases")[0]
		want.SetResourceVersion(got.GetResourceVersion())
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the Lease during the wait (-want +got):\n%s", diff)
		}
		killed.checkFile("after the Lease is freed", false)
		testapi.CheckError(t, "readiness during the wait", successor.CheckReadiness(), "")
		successor.CheckProbe("during the wait", "/healthz", "")
		testapi.Advance(time.Millisecond)
		testapi.CheckError(t, "a write after the wait", successor.write("first"), "")
	})
}

func TestShutdownEndsTheWaitForAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, pod := testapi.NewServer(), t.TempDir()
		startContainer(t, server, pod).kill()
		successor := startContainer(t, server, pod)

		successor.Cancel()

		testapi.CheckError(t, "Run", successor.Result(), "")
		successor.checkFile("after the shutdown", false)
		if got := testapi.LeaseHolder(server); got != "" {
			t.Errorf("got the holder %q, want none", got)
		}
	})
}

func TestSuccessorMeetsAChangeOrAFailure(t *testing.T) {
	type fault func(*testapi.Server, *http.Request) (*http.Response, error)
	editFirst := func(value string, field ...string) fault {
		return func(server *testapi.Server, r *http.Request) (*http.Response, error) {
			server.Update("leases", testLease.Namespace, testLease.Name, func(lease *unstructured.Unstructured) {
				_ = unstructured.SetNestedField(lease.Object, value, field...) // the parents are maps
			})
			return server.RoundTrip(r)
		}
	}
	for _, test := range []struct {
		name         string
		method       string
		fault        fault         // handles the successor's first request with the method
		wantWait     time.Duration // until the successor leads, and zero if it leads at once
		wantsExpiry  bool
		wantFileKept bool
	}{
		{name: "the Lease is labeled", method: http.MethodPut, fault: editFirst("b", "metadata", "labels", "a"), wantWait: yieldPeriod},
		{name: "it has a new holder", method: http.MethodPut, fault: editFirst("other", "spec", "holderIdentity"), wantsExpiry: true},
		{name: "it is free already", method: http.MethodGet, fault: editFirst("", "spec", "holderIdentity")},
		{
			name: "it is deleted, as in a sweep", method: http.MethodGet,
			fault: func(server *testapi.Server, r *http.Request) (*http.Response, error) {
				server.Delete("leases", testLease.Namespace, testLease.Name)
				return server.RoundTrip(r)
			},
		},
		{
			name: "the read fails", method: http.MethodGet, wantsExpiry: true, wantFileKept: true,
			fault: func(*testapi.Server, *http.Request) (*http.Response, error) { return nil, syscall.ECONNREFUSED },
		},
		{
			name: "the response to the update is lost", method: http.MethodPut, wantWait: yieldPeriod, wantFileKept: true,
			fault: func(server *testapi.Server, r *http.Request) (*http.Response, error) {
				_, err := server.RoundTrip(r)
				return nil, errors.Join(err, errors.New("lost"))
			},
		},
	} {
		testapi.RunInBubble(t, test.name, func(t *testing.T) {
			server, pod := testapi.NewServer(), t.TempDir()
			killed := startContainer(t, server, pod)
			killed.kill()
			var hasFailed atomic.Bool
			successor := newContainer(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
				if r.Method == test.method && !hasFailed.Swap(true) {
					return test.fault(server, r)
				}
				return server.RoundTrip(r)
			}), pod, Options{})
			start := time.Now()

			defer successor.Start(t.Context())()
			<-successor.elected

			got := time.Since(start).Truncate(time.Second)
			if test.wantsExpiry && (got < leaseDuration || got > leaseDuration+maxAcquireInterval) {
				t.Errorf("the successor leads after %s, want just after the expiry of the Lease", got)
			}
			if !test.wantsExpiry && got != test.wantWait {
				t.Errorf("the successor leads after %s, want %s", got, test.wantWait)
			}
			killed.checkFile("the killed leader", test.wantFileKept)
		})
	}
}

func TestWithoutADeadPredecessorOnlyTheElectorSendsRequests(t *testing.T) {
	for name, subdirectory := range map[string]string{"an empty directory": "", "no directory": "/missing"} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			server, requests := testapi.NewServer(), &testapi.Recorder{T: t}
			c := startContainer(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
				requests.Record(r.Method)
				return server.RoundTrip(r)
			}), t.TempDir()+subdirectory)

			c.checkLeads("after the start", true)
			requests.Want(http.MethodGet, http.MethodPost, http.MethodPut)
		})
	}
}

func TestFileStaysLockedWhileTasksMightRun(t *testing.T) {
	for _, test := range []struct {
		name     string
		end      func(*container, *testapi.Server, context.CancelFunc)
		wantKept bool
	}{
		{name: "a release", end: func(c *container, _ *testapi.Server, endTask context.CancelFunc) { endTask(); c.Cancel() }},
		{name: "a shutdown timeout", wantKept: true, end: func(c *container, _ *testapi.Server, _ context.CancelFunc) { c.Cancel() }},
		{name: "a lost Lease", wantKept: true, end: func(_ *container, server *testapi.Server, _ context.CancelFunc) {
			server.Reject(testapi.IsForLeases)
		}},
	} {
		testapi.RunInBubble(t, test.name, func(t *testing.T) {
			server, pod := testapi.NewServer(), t.TempDir()
			task, endTask := context.WithCancel(t.Context())
			c := newContainer(t, server, pod, Options{})
			c.start(func(context.Context) error { <-task.Done(); return nil })
			c.checkFile("the leader", true)

			test.end(c, server, endTask)
			<-c.Done

			c.checkFile("after Run", test.wantKept)
			if got := listDeadProcesses(pod); len(got) > 0 {
				t.Errorf("got the dead processes %v, want none before the exit", got)
			}
		})
	}
}

// history is a few processes with client-go's elector, which are killed, frozen and restarted at random.
type history struct {
	*testing.T
	random *rand.Rand
	server http.RoundTripper

	mu         sync.Mutex
	containers []*container
}

func (h *history) upTo(limit time.Duration) time.Duration {
	return time.Duration(h.random.Int64N(int64(limit)))
}

func (h *history) start(directory string) *container {
	c := newContainer(h.T, h.server, directory, Options{})
	h.mu.Lock()
	h.containers = append(slices.DeleteFunc(h.containers, func(c *container) bool { return c.isKilled.Load() }), c)
	h.mu.Unlock()
	c.start()
	return c
}

func (h *history) restart(c *container) *container {
	c.kill()
	return h.start(c.lockFile.directory)
}

func (h *history) leaders() []*container {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.containers), func(c *container) bool { return !c.leads() })
}

func (h *history) leader(when string) *container {
	h.Helper()
	leaders := h.leaders()
	if len(leaders) != 1 {
		h.Fatalf("%s: got %d leaders, want 1", when, len(leaders))
	}
	return leaders[0]
}

func (h *history) step() {
	testapi.Advance(yieldPeriod + h.upTo(retryPeriod))
	leader := h.leader("before a step")
	switch h.random.IntN(4) {
	case 0: // The leader is killed, and perhaps its successors too.
		leader.kill()
		testapi.Advance(h.upTo(3 * time.Second))
		deadline := time.Now().Add(takeoverBound)
		successor := h.start(leader.lockFile.directory)
		crashes := h.random.IntN(2) * h.random.IntN(4)
		for range crashes {
			successor = h.restart(successor)
		}
		testapi.Advance(time.Until(deadline))
		// After a second crash, the Lease is free, and the next process does not wait.
		if h.leader("at the bound") == successor && crashes == 0 {
			h.Error("got the restarted process as the leader, want a standby")
		}
	case 1: // The leader is frozen, and another process starts beside it.
		frozen := h.upTo(2 * leaseDuration)
		leader.frozenUntil.Store(new(time.Now().Add(frozen)))
		neighbor := h.start(leader.lockFile.directory)
		testapi.Advance(frozen + leaseDuration)
		if h.leader("after the freeze") != leader {
			h.restart(leader)
		}
		neighbor.Cancel()
		<-neighbor.Done
		neighbor.kill()
	case 2: // A standby is killed.
		isStandby := func(c *container) bool { return c != leader && !c.isKilled.Load() }
		h.restart(h.containers[slices.IndexFunc(h.containers, isStandby)])
		if testapi.Advance(takeoverBound); !leader.leads() {
			h.Error("the leader has changed, want that the restart of a standby changes nothing")
		}
	case 3: // The leader shuts down.
		leader.Cancel()
		<-leader.Done
		h.restart(leader)
	}
}

func TestStandbyLeadsWithinTheBoundAndNeverBesideAnotherLeader(t *testing.T) {
	for n := range uint64(20) {
		seed := *seed + n
		testapi.RunInBubble(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := &history{T: t, random: rand.New(rand.NewPCG(seed, 0))}
			server, before, after := testapi.NewServer(), h.upTo(200*time.Millisecond), h.upTo(200*time.Millisecond)
			h.server = roundtrip.Func(func(r *http.Request) (*http.Response, error) {
				time.Sleep(before)
				defer time.Sleep(after)
				return server.RoundTrip(r)
			})
			testapi.Start(t.Context(), t, func(ctx context.Context) error {
				for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
					if got := len(h.leaders()); got > 1 {
						t.Errorf("got %d leaders, want at most 1", got)
						break
					}
				}
				return nil
			})
			pods := []string{t.TempDir(), t.TempDir()}
			for range 2 + h.random.IntN(2) {
				h.start(pods[h.random.IntN(len(pods))])
			}

			for range 10 {
				h.step()
			}
		})
	}
}
