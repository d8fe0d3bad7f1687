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

// The tests in this file compare every kind of wait with client-go, on a fake clock. The neighbors of the healthy
// keys are slow, and keep coming back because they fail or requeue.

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

// healthyLoad describes keys that succeed and poll. They are spread evenly over the namespaces. The first namespace also
// gets the samples of each waitKind.
type healthyLoad struct {
	namespaces    []string
	keys          int
	takes, period time.Duration
}

// randomHealthyLoad returns 1 to 3,000 keys that need up to two workers. They are in one namespace, in many, or cluster-scoped.
func randomHealthyLoad(seed uint64) healthyLoad {
	random := rand.New(rand.NewPCG(seed, 2))
	keys := pick(random, int(logUniform(random, 1, 3001)), 1+random.IntN(3000))
	shortestPeriod := max(10, float64(keys)/10) // limits the number of reconciles
	period := logUniform(random, shortestPeriod, 900)
	workers := pick(random, logUniform(random, 0.01, 2), 2*random.Float64())
	many := make([]string, int(logUniform(random, 2, 301)))
	for n := range many {
		many[n] = fmt.Sprint("shop-", n)
	}
	return healthyLoad{
		namespaces: pick(random, []string{"shop"}, many, []string{""}),
		keys:       keys,
		takes:      seconds(min(workers*period/float64(keys), 5)),
		period:     seconds(period),
	}
}

// neighborsRun holds the state of one simulation.
type neighborsRun struct {
	add        addFunc
	reconciles sync.Map // maps each key to its func() (Result, error)

	mu        sync.Mutex
	meanWaits map[string]time.Duration // by waitKind.name
	polls     int                      // the measured polls of the healthyLoad
	pollWaits time.Duration            // the sum of their waits
}

// meanWaitsBeside returns the mean wait for each waitKind, and for the polls of the healthy load. It measures between
// 30 and 90 minutes after the start.
func (h healthyLoad) meanWaitsBeside(t *testing.T, neighbors []object, seed uint64, start contender, workers int) map[string]time.Duration {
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
		samples.Go(func() { r.poll(t, h) })
		for _, kind := range waitKinds {
			for sample := range kind.samples {
				at := 30*time.Minute + time.Duration(random.Int64N(int64(time.Hour)))
				samples.Go(func() {
					time.Sleep(at)
					measured := make(chan struct{}, kind.keys)
					for n := range kind.keys {
						r.addHealthyKey(key(h.namespaces[0], fmt.Sprint(kind.name, sample, "-", n)), kind, measured)
					}
					await(t, measured, kind.keys)
				})
			}
		}
		samples.Wait()
	})
	r.meanWaits["healthy load"] = r.pollWaits / time.Duration(max(r.polls, 1))
	return r.meanWaits
}

// poll runs the healthy load, and returns when each of its keys has been reconciled after the 90th minute.
func (r *neighborsRun) poll(t *testing.T, h healthyLoad) {
	start := time.Now()
	ended := make(chan struct{}, h.keys)
	for n := range h.keys {
		k := key(h.namespaces[n%len(h.namespaces)], fmt.Sprint("load-", n))
		due := start
		r.reconciles.Store(k, func() (Result, error) {
			if time.Since(start) > 30*time.Minute {
				r.mu.Lock()
				r.polls++
				r.pollWaits += time.Since(due)
				r.mu.Unlock()
			}
			time.Sleep(h.takes)
			if time.Since(start) > 90*time.Minute {
				ended <- struct{}{}
				return Result{}, nil
			}
			due = time.Now().Add(h.period)
			return Result{RequeueAfter: h.period}, nil
		})
		r.add(k, PriorityLow)
	}
	await(t, ended, h.keys)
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
func (h healthyLoad) excessiveWaits(t *testing.T, neighbors []object, seed uint64) (descriptions []string) {
	ours := h.meanWaitsBeside(t, neighbors, seed, withOptions(Options{}), DefaultWorkers)
	peer := h.meanWaitsBeside(t, neighbors, seed, withFIFO, DefaultWorkers-1)
	for kind, got := range ours {
		if got > 3*peer[kind]+30*time.Second {
			descriptions = append(descriptions, fmt.Sprintf("%s: %.0f s, client-go %.0f s", kind, got.Seconds(), peer[kind].Seconds()))
		}
	}
	return descriptions
}

func TestWaitsBesideSlowNeighbors(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 10 loads of at least 90 minutes")
	}
	testWaitsBesideSlowNeighbors(t, 5)
}

// A namespace pays for its own slow keys, so the bound does not hold for it. The test only reports those waits.
func testWaitsBesideSlowNeighbors(t *testing.T, count uint64) {
	var excessiveWithSlowKeys int
	for s := *seed; s < *seed+count; s++ {
		h := randomHealthyLoad(s)
		if got := h.excessiveWaits(t, randomNeighbors(s, "other"), s); len(got) > 0 {
			t.Errorf("seed %d, a healthy namespace: got the mean waits %q, want at most three times client-go's plus 30 s",
				s, got)
		}
		if got := h.excessiveWaits(t, randomNeighbors(s, h.namespaces[0]), s); len(got) > 0 {
			t.Logf("seed %d, a namespace with slow keys: %q", s, got)
			excessiveWithSlowKeys++
		}
	}
	t.Logf("a namespace with slow keys of its own exceeds the bound with %d of %d seeds", excessiveWithSlowKeys, count)
}

func TestPollsOfALargeNamespaceBesideManySmallOnes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 1,100 keys for at least 90 minutes")
	}
	h := healthyLoad{namespaces: []string{"shop"}, keys: 1000, takes: 500 * time.Millisecond, period: 5 * time.Minute}
	for name, neighbor := range map[string]object{
		"failing": {takes: 5 * time.Second, err: errDown},
		"polling": {takes: 5 * time.Second, period: 30 * time.Second},
	} {
		var neighbors workload
		for n := range 100 {
			neighbors.add(strconv.Itoa(n), neighbor)
		}

		if got := h.excessiveWaits(t, neighbors.objects, *seed); len(got) > 0 {
			t.Errorf("beside 100 %s namespaces: got the mean waits %q, want at most three times client-go's plus 30 s",
				name, got)
		}
	}
}

func TestNoKeyWaitsBesideAnIdleWorker(t *testing.T) {
	for _, namespaces := range [][]string{{"shop", "shop", "shop"}, {"a", "b", "c", "d"}} {
		var hung []object
		for n, namespace := range namespaces {
			hung = append(hung, object{
				key:   key(namespace, strconv.Itoa(n)),
				takes: DefaultReconcileTimeout,
				err:   errDown,
			})
		}

		idle := healthyLoad{namespaces: []string{"shop"}}
		for kind, got := range idle.meanWaitsBeside(t, hung, *seed, withOptions(Options{}), DefaultWorkers) {
			if got > 2*time.Second {
				t.Errorf("%s beside hung keys in %q: got a mean wait of %v, want at most 2s", kind, namespaces, got)
			}
		}
	}
}
