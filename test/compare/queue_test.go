package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"
	ctrlcontroller "sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// The tests in this file run our queue and controller-runtime's priority queue on a fake clock, with the same backoff and the
// same number of workers. The loads are seeded, but the jitter of retries and the order of goroutines are not, so the figures
// vary a little. docs/reference/performance.md quotes the results of "-loads 200".

var (
	seed  = flag.Uint64("seed", 1, "the seed of the first random load")
	loads = flag.Uint64("loads", 10, "the number of random loads")
)

// maxWait is how long a simulation continues after the last key was added. It is also the wait of an unfinished sample.
const maxWait = 10 * time.Hour

var errDown = errors.New("a dependency is down")

// object describes when a key is added, and how its reconciles behave.
type object struct {
	namespace string
	at        time.Duration
	isEdited  bool // otherwise the key comes from the initial list or from a resync
	takes     time.Duration
	period    time.Duration // returned as RequeueAfter
	err       error
	// If sample is set, the key's wait is recorded under that name. A sample with a period or an error is reconciled twice,
	// and the wait for the second reconcile counts.
	sample string
}

// queueRunner runs a queue until ctx is canceled. It first calls start, with a function that adds a key.
type queueRunner func(ctx context.Context, workers int, f controller.ReconcileFunc, start func(addFunc)) error

type addFunc func(key cache.ObjectName, isEdited bool)

func runOurQueue(ctx context.Context, workers int, f controller.ReconcileFunc, start func(addFunc)) error {
	queue := controller.NewQueue("simulation", controller.Options{Workers: workers})
	start(func(key cache.ObjectName, isEdited bool) {
		priority := controller.PriorityLow
		if isEdited {
			priority = controller.PriorityHigh
		}
		queue.AddWithPriority(key, priority)
	})
	return queue.Run(ctx, f)
}

// runPriorityQueue runs controller-runtime's own controller, and adds keys with the priorities of its event handlers.
func runPriorityQueue(ctx context.Context, workers int, f controller.ReconcileFunc, start func(addFunc)) error {
	type key = cache.ObjectName
	peer, err := ctrlcontroller.NewTypedUnmanaged("simulation", ctrlcontroller.TypedOptions[key]{
		SkipNameValidation:      new(true),
		MaxConcurrentReconciles: workers,
		RateLimiter:             controller.NewCappedRateLimiter[key](controller.DefaultBaseDelay, controller.DefaultMaxDelay),
		Reconciler: reconcile.TypedFunc[key](func(ctx context.Context, k key) (reconcile.Result, error) {
			result, err := f(ctx, k)
			return reconcile.Result{RequeueAfter: result.RequeueAfter}, err
		}),
	})
	if err != nil {
		return err
	}
	err = peer.Watch(source.TypedFunc[key](func(_ context.Context, queue workqueue.TypedRateLimitingInterface[key]) error {
		start(func(k key, isEdited bool) {
			priority := handler.LowPriority
			if isEdited {
				priority = 0
			}
			queue.(priorityqueue.PriorityQueue[key]).AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, k)
		})
		return nil
	}))
	if err != nil {
		return err
	}
	return peer.Start(ctx)
}

// simulation holds the state of one run of a load.
type simulation struct {
	objects map[cache.ObjectName]object
	stop    context.CancelFunc

	mu         sync.Mutex
	due        map[cache.ObjectName]time.Time // when each unfinished sample wants its next reconcile
	isRequeued map[cache.ObjectName]bool
	waits      map[string][]time.Duration // by object.sample
}

func simulateBoth(t *testing.T, workers int, load []object) (ours, peer map[string][]time.Duration) {
	return simulate(t, runOurQueue, workers, load), simulate(t, runPriorityQueue, workers, load)
}

// simulate runs a load until each sample has finished or maxWait has passed, and returns the waits of the samples.
func simulate(t *testing.T, run queueRunner, workers int, load []object) map[string][]time.Duration {
	s := &simulation{
		objects: map[cache.ObjectName]object{}, due: map[cache.ObjectName]time.Time{},
		isRequeued: map[cache.ObjectName]bool{}, waits: map[string][]time.Duration{},
	}
	load = slices.Clone(load)
	slices.SortStableFunc(load, func(a, b object) int { return cmp.Compare(a.at, b.at) })
	keyOf := func(n int) cache.ObjectName { return cache.NewObjectName(load[n].namespace, fmt.Sprint(n)) }
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		for n, o := range load {
			s.objects[keyOf(n)] = o
			if o.sample != "" {
				s.due[keyOf(n)] = start.Add(o.at)
			}
		}
		ctx, stop := context.WithTimeout(klog.NewContext(t.Context(), klog.Logger{}), load[len(load)-1].at+maxWait)
		s.stop = stop
		var adding sync.WaitGroup
		defer adding.Wait()
		if err := run(ctx, workers, s.reconcile, func(add addFunc) {
			adding.Go(func() {
				for n, o := range load {
					time.Sleep(time.Until(start.Add(o.at)))
					add(keyOf(n), o.isEdited)
				}
			})
		}); err != nil {
			t.Error(err)
		}
	})
	for key := range s.due {
		sample := s.objects[key].sample
		s.waits[sample] = append(s.waits[sample], maxWait)
	}
	return s.waits
}

func (s *simulation) reconcile(_ context.Context, key cache.ObjectName) (controller.Result, error) {
	o, start := s.objects[key], time.Now()
	time.Sleep(o.takes)
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.sample == "" {
		return controller.Result{RequeueAfter: o.period}, o.err
	}
	if comesBack := o.period > 0 || o.err != nil; comesBack && !s.isRequeued[key] {
		s.isRequeued[key] = true
		s.due[key] = time.Now().Add(o.period)
		return controller.Result{RequeueAfter: o.period}, o.err
	}
	s.waits[o.sample] = append(s.waits[o.sample], start.Sub(s.due[key]))
	delete(s.due, key)
	if len(s.due) == 0 {
		s.stop()
	}
	return controller.Result{}, nil
}

func logUniform(random *rand.Rand, low, high float64) float64 {
	return low * math.Pow(high/low, random.Float64())
}

func randomDuration(random *rand.Rand, low, high time.Duration) time.Duration {
	return time.Duration(logUniform(random, float64(low), float64(high)))
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func shuffled(random *rand.Rand, load []object) []object {
	random.Shuffle(len(load), func(i, j int) { load[i], load[j] = load[j], load[i] })
	return load
}

func percentile[T float64 | time.Duration](values []T, p int) T {
	return slices.Sorted(slices.Values(values))[(len(values)-1)*p/100]
}

func mean(waits []time.Duration) (result time.Duration) {
	for _, wait := range waits {
		result += wait / time.Duration(len(waits))
	}
	return result
}

const sampleTakes = 5 * time.Millisecond

// randomRestart returns an initial list in up to 50 namespaces, and 20 edits in the first ten minutes. The list has 100 to
// 1,000 healthy keys that take up to a second, and one to four groups of up to 200 keys that take up to a minute.
func randomRestart(random *rand.Rand) (load []object) {
	namespaces := 1 + random.IntN(50)
	addGroup := func(count float64, takes time.Duration, o object) {
		first, spread := random.IntN(namespaces), int(logUniform(random, 1, float64(namespaces+1)))
		for range int(count) {
			o.namespace, o.takes = fmt.Sprint((first+random.IntN(spread))%namespaces), randomDuration(random, takes/2, takes)
			load = append(load, o)
		}
	}
	addGroup(logUniform(random, 100, 1000), randomDuration(random, time.Millisecond, time.Second), object{sample: "listed"})
	for range 1 + random.IntN(4) {
		o := pick(random, object{}, object{err: errDown}, object{period: randomDuration(random, 5*time.Second, 5*time.Minute)})
		addGroup(logUniform(random, 1, 200), randomDuration(random, time.Millisecond, time.Minute), o)
	}
	for range 20 {
		at := time.Duration(random.Int64N(int64(10 * time.Minute)))
		namespace := fmt.Sprint(random.IntN(namespaces))
		load = append(load, object{namespace: namespace, at: at, isEdited: true, takes: sampleTakes, sample: "edit"})
	}
	return shuffled(random, load)
}

func TestRestartsAgainstThePriorityQueue(t *testing.T) {
	var restarts, edits []float64
	for s := *seed; s < *seed+*loads; s++ {
		random := rand.New(rand.NewPCG(s, 0))
		workers, load := 1+random.IntN(16), randomRestart(random)
		got, peer := simulateBoth(t, workers, load)
		ratio := func(sample string, p int) float64 { // sampleTakes prevents a division by zero
			return float64(percentile(got[sample], p)+sampleTakes) / float64(percentile(peer[sample], p)+sampleTakes)
		}
		restarts, edits = append(restarts, ratio("listed", 100)), append(edits, ratio("edit", 90))
	}
	for name, ratios := range map[string][]float64{"a restart": restarts, "the 90th percentile of the edits": edits} {
		t.Logf("%s, as a multiple of the peer's time: median %.2f, 90th percentile %.2f, worst %.2f",
			name, percentile(ratios, 50), percentile(ratios, 90), percentile(ratios, 100))
		if got := percentile(ratios, 50); got > 1.25 {
			t.Errorf("%s: got %.2f times the peer's time in the median, want at most 1.25", name, got)
		}
	}
}

// randomNeighbors returns a load of healthy keys that poll, and one or two groups of up to 300 slow keys that fail or poll.
// slow is the template for the slow keys, and its namespace always gets some of them. The healthy keys need up to two workers.
func randomNeighbors(random *rand.Rand, slow object) (load []object) {
	for group := range 1 + random.IntN(2) {
		count := int(logUniform(random, 1, 301))
		namespaces := pick(random, 1, 1+random.IntN(count), count)
		o := pick(random, object{err: errDown}, object{period: randomDuration(random, 5*time.Second, 5*time.Minute)})
		o.isEdited, o.takes = slow.isEdited, randomDuration(random, 200*time.Millisecond, 14*time.Minute)
		for n := range count {
			if o.namespace = fmt.Sprint(group, "-", n%namespaces); o.namespace == "0-0" {
				o.namespace = slow.namespace
			}
			load = append(load, o)
		}
	}
	count, namespaces := int(logUniform(random, 1, 3001)), pick(random, 1, int(logUniform(random, 2, 301)))
	period := randomDuration(random, max(10*time.Second, time.Duration(count)*time.Second/10), 15*time.Minute)
	takes := min(time.Duration(logUniform(random, 0.01, 2)*float64(period))/time.Duration(count), 5*time.Second)
	for n := range count {
		load = append(load, object{namespace: fmt.Sprint("shop-", n%namespaces), takes: takes, period: period})
	}
	return shuffled(random, load)
}

// randomSamples returns fast keys of the namespace shop-0, which are added between 30 and 90 minutes after the start.
func randomSamples(random *rand.Rand) (samples []object) {
	add := func(times, keys int, o object) {
		o.namespace, o.takes = "shop-0", sampleTakes
		for range times {
			o.at = 30*time.Minute + time.Duration(random.Int64N(int64(time.Hour)))
			samples = append(samples, slices.Repeat([]object{o}, keys)...)
		}
	}
	add(20, 1, object{sample: "edit", isEdited: true})
	add(20, 1, object{sample: "poll", period: time.Minute})
	add(20, 1, object{sample: "poll after an edit", isEdited: true, period: 2 * time.Minute})
	add(20, 1, object{sample: "retry", err: errDown})
	add(5, 300, object{sample: "resync"})
	return samples
}

func isFarSlower(waits, other []time.Duration) bool {
	return mean(waits) > 3*mean(other)+30*time.Second
}

// The bound is that no resync is far slower than in the peer. The test only counts the other waits, because each order loses somewhere.
func TestWaitsAgainstThePriorityQueue(t *testing.T) {
	for name, slow := range map[string]object{
		"listed slow keys in other namespaces":   {namespace: "other"},
		"listed slow keys in the same namespace": {namespace: "shop-0"},
		"edited slow keys in other namespaces":   {namespace: "other", isEdited: true},
		"edited slow keys in the same namespace": {namespace: "shop-0", isEdited: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			counts := map[string]int{}
			for s := *seed; s < *seed+*loads; s++ {
				random := rand.New(rand.NewPCG(s, 1))
				load := append(randomNeighbors(random, slow), randomSamples(random)...)
				got, peer := simulateBoth(t, controller.DefaultWorkers, load)
				if isFarSlower(got["resync"], peer["resync"]) {
					t.Errorf("seed %d: a resync waits %v, want at most three times the peer's %v plus 30 s",
						s, mean(got["resync"]), mean(peer["resync"]))
				}
				for sample := range got {
					for verdict, holds := range map[string]bool{
						"ours is far faster":         isFarSlower(peer[sample], got[sample]),
						"the peer is far faster":     isFarSlower(got[sample], peer[sample]),
						"ours exceeds ten hours":     slices.Max(got[sample]) >= maxWait,
						"the peer exceeds ten hours": slices.Max(peer[sample]) >= maxWait,
					} {
						if holds {
							counts[sample+": "+verdict]++
						}
					}
				}
			}
			for _, what := range slices.Sorted(maps.Keys(counts)) {
				t.Logf("%s in %d of %d loads", what, counts[what], *loads)
			}
		})
	}
}

// This test fails if a new version of either queue makes the advice in docs/reference/performance.md wrong.
func TestWhereEachQueueIsBetter(t *testing.T) {
	besideSlowKeys := func(namespace string, isEdited bool) (ours, peer map[string][]time.Duration) {
		slow := slices.Repeat([]object{{namespace: namespace, isEdited: isEdited, takes: 30 * time.Second, err: errDown}}, 100)
		return simulateBoth(t, controller.DefaultWorkers, append(slow, randomSamples(rand.New(rand.NewPCG(*seed, 2)))...))
	}
	if got, peer := besideSlowKeys("other", false); !isFarSlower(peer["resync"], got["resync"]) {
		t.Errorf("a resync waits %v, want far less than the peer's %v", mean(got["resync"]), mean(peer["resync"]))
	}
	if got, peer := besideSlowKeys("other", true); mean(got["resync"]) > time.Minute || slices.Min(peer["resync"]) < maxWait {
		t.Errorf("beside edited keys, a resync waits %v, and %v in the peer, want it to starve only in the peer",
			mean(got["resync"]), mean(peer["resync"]))
	}
	const poll = "poll after an edit"
	if got, peer := besideSlowKeys("shop-0", false); !isFarSlower(got[poll], peer[poll]) {
		t.Errorf("a %s waits %v, want far more than the peer's %v", poll, mean(got[poll]), mean(peer[poll]))
	}
}
