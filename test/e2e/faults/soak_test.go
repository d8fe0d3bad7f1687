//go:build long

package faults

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/pprof/profile"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var soakDuration = flag.Duration("soak", 10*time.Minute, "for how long TestSoak makes changes and faults")

const (
	soakRounds = 3 // the first is for warming up
	// soakRest follows each round. It lets the processes replace their silent watches and get out of any backoff.
	soakRest = 45 * time.Second

	// How much a process may grow before that counts as a leak. Bounded caches, such as the owners that a child.Set
	// remembers, are still filling.
	goroutineNoise = 5
	heapNoise      = 512 << 10
)

// soakReplica is a process of TestSoak.
type soakReplica struct {
	*e2e.Process
	role             string
	proxy            *faultproxy.Proxy
	random           *rand.Rand
	faults           int
	goroutines, heap []int // at rest, after each round
}

// TestSoak runs a leader and a standby, each with random faults, while WebApps are created, changed
// and deleted. The test fails if a change is lost, or if a process exits or grows. The processes
// are measured in a pause without faults, because connections and retries would otherwise hide a
// leak.
func TestSoak(t *testing.T) {
	t.Parallel()
	t.Logf("-seed=%d", *e2e.Seed)
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.Env = []string{"GODEBUG=memprofilerate=1"} // so that the heap profile has every object
	replicas := []*soakReplica{{role: "leader"}, {role: "standby"}}
	for n, r := range replicas {
		r.proxy, r.random = f.StartProxy(f.ControlPlane.Config()), rand.New(rand.NewPCG(*e2e.Seed, uint64(n)))
		r.Process = f.RunBinary(f.KubeconfigOf(r.proxy.Config()))
		f.WaitForNewLeader("")
		e2e.Await(t, "the "+r.role, e2e.IsReady(r.HealthAddress))
	}

	for round := range soakRounds {
		waits := soakRound(f, round, replicas)
		if t.Failed() {
			return
		}
		t.Logf("round %d: %d changes waited: median %s, at most %s",
			round, len(waits), e2e.Seconds(e2e.Median(waits)), e2e.Seconds(slices.Max(waits)))
		time.Sleep(soakRest)
		for _, r := range replicas {
			r.goroutines = append(r.goroutines, profileTotal(f, r.Process, "goroutine", "goroutine"))
			r.heap = append(r.heap, profileTotal(f, r.Process, "heap?gc=1", "inuse_space"))
			file := fmt.Sprintf("../../../bin/soak-%s-%d.heap", r.role, round) // compare two with "go tool pprof -base"
			f.Must(os.WriteFile(file, []byte(e2e.HTTPGet("http://"+r.DebugAddress+"/debug/pprof/heap")), 0o644))
		}
	}

	for _, r := range replicas {
		t.Logf("the %s had %d faults, and after each round %v goroutines and %v bytes of heap",
			r.role, r.faults, r.goroutines, r.heap)
		if growth := r.goroutines[soakRounds-1] - r.goroutines[0]; growth > goroutineNoise {
			t.Errorf("the %s: got %d more goroutines than after the first round, want at most %d",
				r.role, growth, goroutineNoise)
		}
		if growth := r.heap[soakRounds-1] - r.heap[0]; growth > heapNoise {
			t.Errorf("the %s: got %d more bytes of heap than after the first round, want at most %d; see bin/soak-*.heap",
				r.role, growth, heapNoise)
		}
	}
}

// soakRound injects faults while five users are at work, and returns how long each of their changes waited.
func soakRound(f *e2e.Fixture, round int, replicas []*soakReplica) []time.Duration {
	ctx, cancel := context.WithTimeout(f.Context(), *soakDuration/soakRounds)
	defer cancel()
	var running sync.WaitGroup
	for _, r := range replicas {
		running.Go(func() { r.faults += injectFaults(ctx, r.proxy, r.random, 15*time.Second) })
	}
	waits := make([][]time.Duration, 5)
	for user := range waits {
		running.Go(func() {
			f.Run(fmt.Sprintf("round %d/user %d", round, user), func(t *testing.T) {
				own := e2e.NewFixture(t, f.ControlPlane)
				own.UseNamespace(f.Namespace)
				for n := 0; ctx.Err() == nil; n++ {
					// Each WebApp gets a new name, so that any state that leaks per key
					// accumulates.
					waits[user] = append(waits[user], liveAndDie(own, fmt.Sprintf("web-%d-%d-%d", round, user, n))...)
				}
			})
		})
	}
	running.Wait()
	return slices.Concat(waits...)
}

// liveAndDie creates, changes and deletes a WebApp, and returns how long each change waited for the
// controller. It makes one change at a time, so that a later change cannot hide a lost change.
func liveAndDie(f *e2e.Fixture, name string) (waits []time.Duration) {
	ctx := f.Context()
	expect := func(what string, check func() error) {
		waits = append(waits, e2e.Await(f, name+" to have "+what, check))
		time.Sleep(time.Second)
	}
	for _, image := range []string{"web:1", "web:2"} {
		const app = "{apiVersion: platform.tejo.dev/v1alpha1, kind: WebApp, metadata: {name: %s}, spec: {image: %q, drainTimeout: 1s}}"
		patch := fmt.Appendf(nil, app, name, image)
		applied, err := f.WebApps.Patch(ctx, name, types.ApplyPatchType, patch, metav1.PatchOptions{FieldManager: "test"})
		f.Must(err)
		expect("a Deployment and a status for "+image, func() error {
			if err := deploymentHasImage(f, name, image)(); err != nil {
				return err
			}
			current, err := f.WebApps.Get(ctx, name, metav1.GetOptions{})
			f.Must(err)
			return e2e.Equal(current.Status.ObservedGeneration, applied.Generation)
		})
	}
	f.Must(f.Deployments().Delete(ctx, name, metav1.DeleteOptions{}))
	expect("its Deployment again", deploymentHasImage(f, name, "web:2"))
	f.Must(f.WebApps.Delete(ctx, name, metav1.DeleteOptions{}))
	expect("gone", func() error { return e2e.NotFound(f.WebApps.Get(ctx, name, metav1.GetOptions{})) })

	// No garbage collector runs. The controller may have deleted these already.
	_ = f.Deployments().Delete(ctx, name, metav1.DeleteOptions{})
	_ = f.Services().Delete(ctx, name, metav1.DeleteOptions{})
	return waits
}

// profileTotal returns the sum of one sample type in a pprof profile of a process. It takes the median of five profiles,
// because a watch may be just ending, and because a sync.Pool outlasts one garbage collection.
func profileTotal(f *e2e.Fixture, p *e2e.Process, name, sampleType string) int {
	f.Helper()
	var totals []int
	for range 5 {
		response := e2e.HTTPGet("http://" + p.DebugAddress + "/debug/pprof/" + name)
		parsed, err := profile.ParseData([]byte(response))
		if err != nil {
			f.Fatalf("got %.200q (%v), want the profile %s of a process that is still running", response, err, name)
		}
		index, err := parsed.SampleIndexByName(sampleType)
		f.Must(err)
		// Ignore the profiler's own samples. The memory that the profiler uses grows with the number
		// of recorded call stacks, which would look like a leak in the controller.
		parsed.FilterSamplesByName(nil, regexp.MustCompile(`^runtime/pprof\.`), nil, nil)
		total := 0
		for _, sample := range parsed.Sample {
			total += int(sample.Value[index])
		}
		totals = append(totals, total)
		time.Sleep(200 * time.Millisecond)
	}
	return e2e.Median(totals)
}
