package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

// The tests in this file run a restart and some edits on a fake clock, with our queue and with client-go's. The workloads
// are seeded, but the jitter of retries and the order of goroutines are not, so the figures vary a little.

// object describes how the reconciles of a key behave.
type object struct {
	key    cache.ObjectName
	takes  time.Duration
	period time.Duration // returned as RequeueAfter
	err    error
}

func (o object) isHealthy() bool { return o.err == nil && o.takes <= time.Second }

// edit describes a key that is added with High priority some time after the restart. Its reconcile
// takes 5 ms.
type edit struct {
	key cache.ObjectName
	at  time.Duration
}

const editTakes = 5 * time.Millisecond

type workload struct {
	workers int
	objects []object // in the order of the initial list
	edits   []edit
}

// add adds an object with a unique name.
func (w *workload) add(namespace string, o object) {
	o.key = key(namespace, strconv.Itoa(len(w.objects)))
	w.objects = append(w.objects, o)
}

// addEdit adds an edit at a random time before the given one.
func (w *workload) addEdit(random *rand.Rand, namespace string, before time.Duration) {
	w.edits = append(w.edits, edit{key(namespace, fmt.Sprint("edit-", len(w.edits))), time.Duration(random.Int64N(int64(before)))})
}

func (w *workload) shuffle(random *rand.Rand) {
	random.Shuffle(len(w.objects), func(i, j int) { w.objects[i], w.objects[j] = w.objects[j], w.objects[i] })
}

// run runs the workload. It returns how long it took to reconcile every healthy object once, and
// the latencies of the edits in ascending order.
func (w *workload) run(t *testing.T, start contender) (restart time.Duration, edits []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		objects, healthy := map[cache.ObjectName]object{}, 0
		for _, o := range w.objects {
			objects[o.key] = o
			if o.isHealthy() {
				healthy++
			}
		}
		edited := map[cache.ObjectName]chan struct{}{}
		for _, e := range w.edits {
			edited[e.key] = make(chan struct{})
		}

		var seen sync.Map
		converged := make(chan struct{}, healthy)
		add := start(t, w.workers, func(_ context.Context, key cache.ObjectName) (Result, error) {
			if done, isEdit := edited[key]; isEdit {
				time.Sleep(editTakes)
				close(done)
				return Result{}, nil
			}
			o := objects[key]
			time.Sleep(o.takes)
			if _, again := seen.LoadOrStore(key, true); !again && o.isHealthy() {
				converged <- struct{}{}
			}
			return Result{RequeueAfter: o.period}, o.err
		})

		for _, o := range w.objects {
			add(o.key, PriorityLow)
		}
		edits = make([]time.Duration, len(w.edits))
		var users sync.WaitGroup
		for n, e := range w.edits {
			users.Go(func() {
				time.Sleep(e.at)
				add(e.key, PriorityHigh)
				edits[n] = await(t, edited[e.key], 1)
			})
		}
		restart = await(t, converged, healthy)
		users.Wait()
	})
	slices.Sort(edits)
	return restart, edits
}

func percentile[T float64 | time.Duration](sorted []T, p int) T { return sorted[(len(sorted)-1)*p/100] }

// The namespace "a" contains 1,000 healthy keys that take 5 ms each. There are more slow keys than
// workers, because otherwise no queue would stall.
func TestSlowKeysHoldUpNeitherARestartNorAnEdit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 25 workloads of 1,000 keys")
	}
	tests := []struct {
		name      string
		count     int
		namespace string
		slow      object
	}{
		{name: "10 time out after 30s", count: 10, namespace: "a", slow: object{takes: 30 * time.Second, err: errDown}},
		{
			name:      "10 time out after 30s in another namespace",
			count:     10,
			namespace: "b",
			slow:      object{takes: 30 * time.Second, err: errDown},
		},
		{name: "50 time out after 10s", count: 50, namespace: "a", slow: object{takes: 10 * time.Second, err: errDown}},
		{
			name:      "200 fail after 800ms",
			count:     200,
			namespace: "a",
			slow:      object{takes: 800 * time.Millisecond, err: errDown},
		},
		{
			name:      "20 succeed after 10s and requeue in another namespace",
			count:     20,
			namespace: "b",
			slow:      object{takes: 10 * time.Second, period: 10 * time.Second},
		},
	}
	for _, test := range tests {
		for _, workers := range []int{1, 2, 3, 4, 8} {
			t.Run(fmt.Sprintf("%s, %d workers", test.name, workers), func(t *testing.T) {
				random, w := rand.New(rand.NewPCG(*seed, 0)), workload{workers: workers}
				for range 1000 {
					w.add("a", object{takes: 5 * time.Millisecond})
				}
				for range test.count {
					w.add(test.namespace, test.slow)
				}
				w.shuffle(random)
				for range 30 {
					w.addEdit(random, "a", 10*time.Minute)
				}

				peerRestart, peerEdits := w.run(t, withClientGo)
				for name, start := range map[string]contender{"Run": withRun, "own loop": withOwnLoop} {
					restart, edits := w.run(t, start)

					t.Logf("%s: restart %v (client-go %v), p90 of edits %v (%v)",
						name, restart, peerRestart, percentile(edits, 90), percentile(peerEdits, 90))
					if want := peerRestart * 5 / 4; restart > want {
						t.Errorf("%s: the restart took %v, want at most %v", name, restart, want)
					}
					slowReconciles := 1
					if workers == 1 {
						slowReconciles = 2 // Low can have a turn between two edits
					}
					if got, want := slices.Max(edits), time.Duration(slowReconciles)*test.slow.takes+10*editTakes; got > want {
						t.Errorf("%s: an edit took %v, want at most %v: the slow reconciles and the edits",
							name, got, want)
					}
				}
			})
		}
	}
}

// The namespace "shop" restarts with 1,000 healthy keys. Each of the other namespaces has one key that keeps coming back.
func TestRestartBesideRequeuesInManyNamespaces(t *testing.T) {
	t.Parallel()
	for namespaces, neighbor := range map[int]object{
		10:  {takes: 30 * time.Second, err: errDown},
		200: {takes: 800 * time.Millisecond, period: 20 * time.Second},
	} {
		w := workload{workers: DefaultWorkers}
		for range 1000 {
			w.add("shop", object{takes: 500 * time.Millisecond})
		}
		for n := range namespaces {
			w.add(strconv.Itoa(n), neighbor)
		}
		w.shuffle(rand.New(rand.NewPCG(*seed, 0)))

		restart, _ := w.run(t, withOptions(Options{}))
		peerRestart, _ := w.run(t, withClientGo)

		if restart > 2*peerRestart {
			t.Errorf("beside %d namespaces, the restart took %v, want at most twice client-go's %v",
				namespaces, restart, peerRestart)
		}
	}
}

// randomWorkload returns a workload with 100 to 1,000 keys that succeed within a second. It adds
// one to four groups of up to 200 keys that take between 1 ms and 60 s. The keys of a group fail,
// are requeued periodically, or succeed. Each group is spread over some of up to 50 namespaces.
func randomWorkload(seed uint64) workload {
	random := rand.New(rand.NewPCG(seed, 0))
	w := workload{workers: 1 + random.IntN(16)}
	namespaces := 1 + random.IntN(50)
	addGroup := func(count, takes float64, o object) {
		first, spread := random.IntN(namespaces), int(logUniform(random, 1, float64(namespaces+1)))
		for range int(count) {
			namespace := strconv.Itoa((first + random.IntN(spread)) % namespaces)
			o.takes = max(seconds(takes*logUniform(random, 0.5, 1)), time.Millisecond)
			w.add(namespace, o)
		}
	}
	addGroup(logUniform(random, 100, 1000), logUniform(random, 0.001, 1), object{})
	for range 1 + random.IntN(4) {
		kinds := []object{{err: errDown}, {period: seconds(logUniform(random, 5, 300))}, {}}
		addGroup(logUniform(random, 1, 200), logUniform(random, 0.001, 60), kinds[random.IntN(len(kinds))])
	}
	w.shuffle(random)
	for range 20 {
		w.addEdit(random, strconv.Itoa(random.IntN(namespaces)), 10*time.Minute)
	}
	return w
}

// Fairness has a cost. Healthy keys in one of n busy namespaces get 1/n of the time, whereas a FIFO
// queue gives them time in proportion to their number. Some workloads are therefore slower than
// with client-go, so this test checks the distribution over many workloads.
func TestRandomWorkloads(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 30 workloads of up to 1,800 keys")
	}
	testRandomWorkloads(t, 30)
}

func TestRandomWorkloadsTakeAsLongWithTheFIFOAsWithClientGo(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 15 workloads of up to 1,800 keys")
	}
	testRandomWorkloadsWithTheFIFO(t, 15)
}

func testRandomWorkloadsWithTheFIFO(t *testing.T, count uint64) {
	lowest, highest := 1.0, 1.0
	for s := *seed; s < *seed+count; s++ {
		w := randomWorkload(s)

		restart, _ := w.run(t, withOptions(Options{
			Order: workqueue.DefaultQueue[cache.ObjectName](), RateLimiter: workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName](),
		}))
		peerRestart, _ := w.run(t, withClientGo)

		ratio := float64(restart) / float64(peerRestart)
		if ratio < 0.95 || ratio > 1.05 {
			t.Errorf("seed %d: the restart takes %v, want within 5 %% of client-go's %v", s, restart, peerRestart)
		}
		lowest, highest = min(lowest, ratio), max(highest, ratio)
	}
	t.Logf("a restart takes %.3f to %.3f times as long as with client-go", lowest, highest)
}

func testRandomWorkloads(t *testing.T, count uint64) {
	var restartRatios, editRatios []float64
	for n := range count {
		w := randomWorkload(*seed + n)

		restart, edits := w.run(t, withRun)
		peerRestart, peerEdits := w.run(t, withClientGo)

		ratio := float64(restart) / float64(peerRestart)
		restartRatios = append(restartRatios, ratio)
		editRatios = append(editRatios, float64(percentile(edits, 90))/float64(percentile(peerEdits, 90)))
		if ratio > 2 {
			t.Logf("seed %d: the restart takes %v, and %v with client-go", *seed+n, restart, peerRestart)
		}
	}

	slices.Sort(restartRatios)
	slices.Sort(editRatios)
	for _, bound := range []struct {
		name   string
		ratios []float64
		p      int
		want   float64
	}{
		{name: "restart", ratios: restartRatios, p: 50, want: 1.05},
		{name: "restart", ratios: restartRatios, p: 90, want: 1.2},
		{name: "restart", ratios: restartRatios, p: 100, want: 2.5},
		{name: "edit", ratios: editRatios, p: 50, want: 1},
		{name: "edit", ratios: editRatios, p: 90, want: 1.5},
	} {
		got := percentile(bound.ratios, bound.p)
		t.Logf("%s, p%d: %.2f times client-go's", bound.name, bound.p, got)
		if got > bound.want {
			t.Errorf("%s, p%d: got %.2f times client-go's, want at most %.2f", bound.name, bound.p, got, bound.want)
		}
	}
}
