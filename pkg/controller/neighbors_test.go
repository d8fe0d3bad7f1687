package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
)

// The tests in this file compare every kind of wait with client-go, on a fake clock. The healthy keys are in the namespace
// "shop". Their neighbors are slow, and keep coming back because they fail or requeue.

// waitKind describes one way in which healthy keys come to wait for a worker.
type waitKind struct {
	name          string
	priority      Priority
	samples, keys int // each sample adds this many keys at once
	// If one of these fields is set, the first reconcile returns it, and the wait for the second reconcile is measured.
	requeueAfter time.Duration
	err          error
}

var waitKinds = []waitKind{
	{name: "edit", priority: PriorityHigh, samples: 20, keys: 1},
	{name: "poll", priority: PriorityLow, samples: 20, keys: 1, requeueAfter: time.Minute},
	{name: "first retry", priority: PriorityLow, samples: 20, keys: 1, err: errDown},
	{name: "resync", priority: PriorityLow, samples: 5, keys: 300},
}

// randomNeighbors returns one or two groups of up to 300 keys that take between 200 ms and 14 minutes. A group is in one
// namespace, in some namespaces, or has a namespace for each key. firstNamespace always gets keys of the first group.
func randomNeighbors(seed uint64, firstNamespace string) []object {
	random := rand.New(rand.NewPCG(seed, 0))
	var w workload
	for group := range 1 + random.IntN(2) {
		count := int(logUniform(random, 1, 301))
		namespaces := pick(random, 1, 1+random.IntN(count), count)
		o := pick(random, object{err: errDown}, object{period: seconds(logUniform(random, 5, 300))})
		o.takes = seconds(logUniform(random, 0.2, 14*60))
		for n := range count {
			namespace := fmt.Sprint(group, "-", n%namespaces)
			if namespace == "0-0" {
				namespace = firstNamespace
			}
			w.add(namespace, o)
		}
	}
	w.shuffle(random)
	return w.objects
}

// neighborsRun holds the state of one simulation.
type neighborsRun struct {
	add        addFunc
	reconciles sync.Map // maps each key to its func() (Result, error)

	mu        sync.Mutex
	meanWaits map[string]time.Duration // by waitKind.name
}

// meanWaitsBeside returns the mean wait for each waitKind. The samples start at random times between 30 and 90 minutes after
// the neighbors.
func meanWaitsBeside(t *testing.T, neighbors []object, seed uint64, start contender, workers int) map[string]time.Duration {
	random, r := rand.New(rand.NewPCG(seed, 1)), &neighborsRun{meanWaits: map[string]time.Duration{}}
	synctest.Test(t, func(t *testing.T) {
		r.add = start(t, workers, func(_ context.Context, k cache.ObjectName) (Result, error) {
			reconcile, _ := r.reconciles.Load(k)
			return reconcile.(func() (Result, error))()
		})
		for _, o := range neighbors {
			r.reconciles.Store(o.key, func() (Result, error) {
				time.Sleep(o.takes)
				return Result{RequeueAfter: o.period}, o.err
			})
			r.add(o.key, PriorityLow)
		}
		var samples sync.WaitGroup
		for _, kind := range waitKinds {
			for sample := range kind.samples {
				at := 30*time.Minute + time.Duration(random.Int64N(int64(time.Hour)))
				samples.Go(func() {
					time.Sleep(at)
					measured := make(chan struct{}, kind.keys)
					for n := range kind.keys {
						r.addHealthyKey(key("shop", fmt.Sprint(kind.name, sample, "-", n)), kind, measured)
					}
					await(t, measured, kind.keys)
				})
			}
		}
		samples.Wait()
	})
	return r.meanWaits
}

// addHealthyKey adds a key whose reconciles take 5 ms. It sends on measured after it has recorded the key's wait.
func (r *neighborsRun) addHealthyKey(k cache.ObjectName, kind waitKind, measured chan<- struct{}) {
	due, comesBack := time.Now(), kind.requeueAfter > 0 || kind.err != nil
	r.reconciles.Store(k, func() (Result, error) {
		waited := time.Since(due)
		time.Sleep(5 * time.Millisecond)
		if comesBack {
			due, comesBack = time.Now().Add(kind.requeueAfter), false
			return Result{RequeueAfter: kind.requeueAfter}, kind.err
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.meanWaits[kind.name] += waited / time.Duration(kind.samples*kind.keys)
		measured <- struct{}{}
		return Result{}, nil
	})
	r.add(k, kind.priority)
}

// excessiveWaits describes each mean wait that exceeds three times client-go's plus 30 s. client-go's queue has our capped
// backoff, and as many workers as we give to one namespace.
func excessiveWaits(t *testing.T, neighbors []object, seed uint64) (descriptions []string) {
	ours := meanWaitsBeside(t, neighbors, seed, withOptions(Options{}), DefaultWorkers)
	peer := meanWaitsBeside(t, neighbors, seed, withFIFO, DefaultWorkers-1)
	for _, kind := range waitKinds {
		if got, peer := ours[kind.name], peer[kind.name]; got > 3*peer+30*time.Second {
			descriptions = append(descriptions, fmt.Sprintf("%s: %.0f s, client-go %.0f s", kind.name, got.Seconds(), peer.Seconds()))
		}
	}
	return descriptions
}

func TestWaitsBesideSlowNeighbors(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 40 loads of at least 90 minutes")
	}
	testWaitsBesideSlowNeighbors(t, 20)
}

// A namespace pays for its own slow keys in full, so the bound does not hold for it. The test only reports those waits.
func testWaitsBesideSlowNeighbors(t *testing.T, count uint64) {
	var excessiveWithSlowKeys int
	for s := *seed; s < *seed+count; s++ {
		if got := excessiveWaits(t, randomNeighbors(s, "other"), s); len(got) > 0 {
			t.Errorf("seed %d, a healthy namespace: got the mean waits %q, want at most three times client-go's plus 30 s", s, got)
		}
		if got := excessiveWaits(t, randomNeighbors(s, "shop"), s); len(got) > 0 {
			t.Logf("seed %d, a namespace with slow keys: %q", s, got)
			excessiveWithSlowKeys++
		}
	}
	t.Logf("a namespace with slow keys of its own exceeds the bound with %d of %d seeds", excessiveWithSlowKeys, count)
}

func TestNoKeyWaitsBesideAnIdleWorker(t *testing.T) {
	for _, namespaces := range [][]string{{"shop", "shop", "shop"}, {"a", "b", "c", "d"}} {
		var hung []object
		for n, namespace := range namespaces {
			hung = append(hung, object{key: key(namespace, strconv.Itoa(n)), takes: DefaultReconcileTimeout, err: errDown})
		}

		for kind, got := range meanWaitsBeside(t, hung, *seed, withOptions(Options{}), DefaultWorkers) {
			if got > 2*time.Second {
				t.Errorf("%s beside hung keys in %q: got a mean wait of %v, want at most 2s", kind, namespaces, got)
			}
		}
	}
}
