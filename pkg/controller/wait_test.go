package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
)

// The tests in this file assert how long a key can wait for a worker. The package comment of
// fairqueue states the formula.

// bound returns how long the oldest key of a flow can wait. The variables have the names that the comment of fairqueue uses.
func (l load) bound(f flow) time.Duration {
	o := l.options
	namespaces, hung := sets.New[string](), sets.New[string]()
	for _, g := range l.groups {
		// An edit raises the priority of a key, and a retry or a requeue lowers it.
		if g.priority == f.priority || g.isEdited || (g.priority > f.priority && (g.then == fails || g.then == isPeriodic)) {
			namespaces.Insert(g.namespace)
		}
		if g.takes == hangs && g.namespace != f.namespace && g.namespace != "" {
			hung.Insert(g.namespace)
		}
	}
	W, L := float64(o.Workers), float64(o.WorkersPerNamespace)
	F := min(L, W-float64(len(hung))*L)
	if F < 1 { // The hung namespaces can hold all workers, so their reconciles count toward T.
		F, hung = min(L, W), nil
	}

	T, D := 10.0, 0.0
	for _, g := range l.groups {
		takes := min(g.takes, o.ReconcileTimeout).Seconds()
		if !hung.Has(g.namespace) {
			T = max(T, takes)
		}
		if g.namespace == f.namespace {
			D = max(D, takes)
		}
	}
	N := float64(len(namespaces))
	var allShares int
	for _, share := range o.Shares {
		allShares += share
	}
	share := float64(o.Shares[f.priority]) / float64(allShares)

	turn := T / (share * F)
	turns := W + N*(min(L, 1+W*D)+2*W*D/10)
	const longestDuration = 9e9 // seconds
	return seconds(min(2*T+turns*turn, longestDuration))
}

// checkBounds reports each flow whose oldest key has waited for longer than its bound.
func (l load) checkBounds(t *testing.T, waits []wait) {
	t.Helper()
	for f, got := range longestWaitsAsOldest(waits) {
		if want := l.bound(f); got > want {
			t.Errorf("with %d workers, the oldest %v key of namespace %q has waited for %v, want at most %v",
				l.options.Workers, f.priority, f.namespace, got, want)
		}
	}
}

// quiet is a namespace that gets a fast key now and then. The tests observe how long these keys wait.
const quiet = "quiet"

// randomLoad returns two hours of load for 1 to 16 workers, in up to 50 namespaces. Small numbers are more likely than large
// numbers, because a key starves more easily with few workers, and because the bound is tighter with few namespaces.
func randomLoad(seed uint64) load {
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(n int) int { return int(logUniform(random, 1, float64(n+1))) }
	between := func(low, high time.Duration) time.Duration {
		return seconds(logUniform(random, low.Seconds(), high.Seconds()))
	}

	o := Options{Workers: pick(random, upTo(16), upTo(16), DefaultWorkers)}
	o.WorkersPerNamespace = pick(random, 0, 0, 1+random.IntN(o.Workers))
	o.ReconcileTimeout = pick(random, 0, 0, between(20*time.Second, time.Hour))
	o.Shares = pick(random, nil, nil, map[Priority]int{
		PriorityRequeue: upTo(20), PriorityLow: upTo(20), PriorityNormal: upTo(20), PriorityHigh: upTo(20),
	})
	l := load{options: withDefaults(o), duration: 2 * time.Hour}

	namespaces := make([]string, upTo(49))
	for n := range namespaces {
		namespaces[n] = strconv.Itoa(n)
	}
	namespaces[0] = pick(random, "", "0", "0", "0") // sometimes, there are cluster-scoped keys
	slow := between(2*time.Second, 30*time.Second)
	for range 2 + random.IntN(6) {
		first, spread := random.IntN(len(namespaces)), pick(random, 1, upTo(len(namespaces)), len(namespaces))
		g := group{
			priority: pick(random, PriorityLow, PriorityNormal, PriorityHigh),
			count:    max(upTo(60)/spread, 1),
			at:       pick(random, 0, between(time.Millisecond, time.Minute), between(time.Minute, time.Hour)),
			takes:    pick(random, between(time.Millisecond, slow), between(slow/4, slow), slow),
			then:     pick(random, succeeds, fails, fails, isPeriodic, isAddedAgain, isAddedAgain),
		}
		if g.then == isAddedAgain {
			g.takes = max(g.takes, time.Duration(o.Workers)*250*time.Millisecond) // limits the number of reconciles
		}
		if spread == 1 && random.IntN(3) == 0 {
			g.takes = hangs
		}
		for n := range spread {
			g.namespace = namespaces[(first+n)%len(namespaces)]
			l.groups = append(l.groups, g)
		}
	}
	if random.IntN(4) == 0 {
		l.groups = append(l.groups, group{
			namespace: pick(random, namespaces...), priority: pick(random, PriorityLow, PriorityNormal), isEdited: true,
			count: 5000, interval: between(slow/4, slow), takes: slow,
		})
	}
	if random.IntN(3) == 0 {
		l.groups = append(l.groups, bursts(o, pick(random, PriorityLow, PriorityHigh), between(time.Second, time.Hour),
			between(slow/10, 2*time.Second), upTo(100), upTo(3))...)
	}
	for priority := PriorityRequeue; priority <= PriorityHigh; priority++ {
		l.groups = append(l.groups, group{
			namespace: quiet, priority: priority, count: 200, takes: 5 * time.Millisecond,
			at: between(time.Second, time.Hour), interval: between(10*time.Second, 10*time.Minute),
		})
	}
	return l
}

// bursts returns a backlog of short keys in the namespace "backlog". Just after it has begun, new namespaces arrive every 10 s, each
// with a burst of keys that take 10 s. A running key counts as only 1 s at first, so each new namespace can take many workers at once.
func bursts(o Options, priority Priority, at, backlogTakes time.Duration, namespaces, atOnce int) []group {
	groups := []group{
		{namespace: "spare", priority: priority, at: at, count: 1, takes: backlogTakes}, // holds the reserved worker
		{namespace: "backlog", priority: priority, at: at, count: 100, takes: backlogTakes},
	}
	for n := range namespaces {
		groups = append(groups, group{
			namespace: fmt.Sprint("burst-", n), priority: priority, count: 2 * o.Workers, takes: 10 * time.Second,
			at: at + 100*time.Millisecond + time.Duration(n/atOnce)*10*time.Second,
		})
	}
	return groups
}

func TestBoundHoldsWhenNamespacesArriveWithBursts(t *testing.T) {
	for _, test := range []struct {
		name               string
		options            Options
		takes              time.Duration
		namespaces, atOnce int
	}{
		{name: "default options", options: Options{}, takes: 600 * time.Millisecond, namespaces: 200, atOnce: 2},
		{
			name:       "no limit for namespaces",
			options:    Options{WorkersPerNamespace: 5},
			takes:      time.Second,
			namespaces: 20,
			atOnce:     1,
		},
		{name: "16 workers", options: Options{Workers: 16}, takes: 600 * time.Millisecond, namespaces: 40, atOnce: 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := withDefaults(test.options)
			l := load{o, time.Hour, bursts(o, PriorityHigh, 0, test.takes, test.namespaces, test.atOnce)}
			if o.WorkersPerNamespace == o.Workers {
				l.groups = l.groups[1:] // no worker is reserved
			}

			waits := l.runOurs(t)

			l.checkBounds(t, waits)
			f := flow{"backlog", PriorityHigh}
			t.Logf("the backlog waits for %v, and its bound is %v", longestWaitsAsOldest(waits)[f], l.bound(f))
		})
	}
}

func TestNoKeyWaitsLongerThanItsBound(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 20 loads of two hours")
	}
	testBounds(t, 20)
}

// testBounds also runs each load on client-go's queue, and applies the same bounds to the keys of the quiet namespace. If
// client-go's queue kept them all, the loads would be too light or the bounds too weak to prove anything.
func testBounds(t *testing.T, count uint64) {
	var brokenByClientGo int
	for s := *seed; s < *seed+count; s++ {
		t.Run(fmt.Sprint("seed ", s), func(t *testing.T) {
			l := randomLoad(s)

			ours, peer := l.runOurs(t), l.run(t, withClientGo)

			l.checkBounds(t, ours)
			peerWaits := longestWaitsAsOldest(peer)
			for priority := PriorityRequeue; priority <= PriorityHigh; priority++ {
				f := flow{quiet, priority}
				t.Logf("a %v key of the quiet namespace waits for up to %v, and with client-go for up to %v",
					priority, longestWait(ours, f), longestWait(peer, f))
				if peerWaits[f] > l.bound(f) {
					brokenByClientGo++
				}
			}
		})
	}
	t.Logf("client-go's queue breaks %d of the %d bounds for the quiet namespace", brokenByClientGo, 4*count)
	if brokenByClientGo == 0 {
		t.Error("client-go's queue keeps every bound, want loads under which a FIFO queue does not")
	}
}

// hungAndBusyLoad returns a load for the default options. One namespace hangs, and another has a lasting backlog of keys that
// take up to 2 seconds. Both have keys of any priorities. The quiet namespace gets an edit and a Normal key at most every 10 s.
func hungAndBusyLoad(seed uint64) load {
	random := rand.New(rand.NewPCG(seed, 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	// The longest waits occur when the hung keys start together, just before the other keys arrive.
	soon := func() time.Duration { return pick(random, 0, 0, upTo(10*time.Second)) }

	l := load{options: withDefaults(Options{}), duration: DefaultReconcileTimeout + 5*time.Minute}
	for _, priority := range random.Perm(3)[random.IntN(3):] {
		l.groups = append(l.groups, group{
			namespace: "hung",
			priority:  Priority(priority),
			count:     pick(random, 1, 2, 4, 10, 10),
			at:        soon(),
			interval:  pick(random, 0, 0, upTo(time.Second)),
			takes:     hangs,
			then:      pick(random, fails, isAddedAgain),
		})
	}
	for _, priority := range random.Perm(3)[pick(random, 0, 0, 1, 2):] {
		l.groups = append(l.groups, group{
			namespace: "busy",
			priority:  Priority(priority),
			count:     10,
			at:        soon(),
			takes:     2*time.Second - pick(random, 0, upTo(300*time.Millisecond), upTo(1900*time.Millisecond)),
			then:      isAddedAgain,
		})
	}
	for _, priority := range []Priority{PriorityNormal, PriorityHigh} {
		l.groups = append(l.groups, group{
			namespace: quiet, priority: priority, count: 200,
			at: soon(), interval: 10*time.Second + pick(random, 0, upTo(time.Minute)), takes: 10 * time.Millisecond,
		})
	}
	return l
}

func TestWaitsBesideAHungAndABusyNamespace(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("simulates 150 loads of 20 minutes")
	}
	testWaitsBesideAHungAndABusyNamespace(t, 150)
}

func testWaitsBesideAHungAndABusyNamespace(t *testing.T, count uint64) {
	longest := map[Priority]time.Duration{}
	for s := *seed; s < *seed+count; s++ {
		waits := hungAndBusyLoad(s).runOurs(t)

		for priority, want := range map[Priority]time.Duration{PriorityHigh: 15 * time.Second, PriorityNormal: 3 * time.Minute} {
			got := longestWait(waits, flow{quiet, priority})
			if got > want {
				t.Errorf("seed %d: a %v key has waited for %v, want at most %v", s, priority, got, want)
			}
			longest[priority] = max(longest[priority], got)
		}
	}
	t.Log("the longest waits are", longest)
}

// The bound is generous. Under each of these loads, the quiet namespace must wait for far less.
func TestLoadsThatCanStarveKeys(t *testing.T) {
	t.Parallel()
	failingIn := func(namespaces int) (groups []group) {
		for n := range namespaces {
			groups = append(groups, group{namespace: strconv.Itoa(n), count: 1, takes: 10 * time.Second, then: fails})
		}
		return groups
	}
	hung := func(count int, priority Priority) group {
		return group{
			namespace: "hung",
			priority:  priority,
			count:     count,
			interval:  130 * time.Millisecond,
			takes:     hangs,
			then:      fails,
		}
	}
	backlog := func(namespace string, priority Priority) group {
		return group{
			namespace: namespace,
			priority:  priority,
			count:     4000,
			at:        2 * time.Second,
			takes:     1100 * time.Millisecond,
		}
	}
	every10s := func(priority Priority) group {
		return group{
			priority: priority,
			count:    200,
			at:       10 * time.Second,
			interval: 10 * time.Second,
			takes:    10 * time.Millisecond,
		}
	}
	resync := group{priority: PriorityLow, count: 100, at: time.Hour, takes: 100 * time.Millisecond}

	tests := []struct {
		name     string
		workers  int
		others   []group
		observed group // the keys of the quiet namespace
		want     time.Duration
	}{
		{
			name:     "one worker, and five namespaces that fail slowly",
			workers:  1,
			others:   failingIn(5),
			observed: resync,
			want:     2 * time.Minute,
		},
		{
			name:     "two workers, and ten namespaces that fail slowly",
			workers:  2,
			others:   failingIn(10),
			observed: resync,
			want:     2 * time.Minute,
		},
		{
			name:     "edits beside a hung initial list",
			workers:  5,
			others:   []group{hung(10, PriorityLow), backlog("busy", PriorityNormal)},
			observed: every10s(PriorityHigh),
			want:     5 * time.Second,
		},
		{
			name:     "edits beside hung edits",
			workers:  5,
			others:   []group{hung(10, PriorityHigh), backlog("busy", PriorityNormal)},
			observed: every10s(PriorityHigh),
			want:     5 * time.Second,
		},
		{
			name:     "Normal keys beside one hung key and many edits",
			workers:  5,
			others:   []group{hung(1, PriorityLow), backlog("busy", PriorityHigh)},
			observed: every10s(PriorityNormal),
			want:     5 * time.Second,
		},
		{
			name:    "Low keys beside edits that begin after half an hour",
			workers: 1,
			others: []group{
				backlog("busy", PriorityLow), backlog("busy", PriorityNormal),
				{namespace: "edited", priority: PriorityHigh, count: 4000, at: 30 * time.Minute, takes: time.Second},
			},
			observed: group{priority: PriorityLow, count: 100, interval: time.Minute, takes: 10 * time.Millisecond},
			want:     time.Minute,
		},
		{
			// The flow of the failing key is deleted during each backoff. Each namespace should still get half of the time.
			name: "requeues beside one key that fails after a minute", workers: 1,
			others:   []group{{namespace: "failing", priority: PriorityRequeue, count: 1, takes: time.Minute, then: fails}},
			observed: group{priority: PriorityRequeue, count: 100, takes: time.Second}, want: 4 * time.Minute,
		},
		{
			// Each edit moves the only Normal key of the namespace to High, which deletes its flow.
			name:    "Normal keys beside a namespace whose keys are edited while they wait",
			workers: 1,
			others: []group{{
				namespace: "edited", priority: PriorityNormal, isEdited: true,
				count: 10_000, interval: 701 * time.Millisecond, takes: 2 * time.Second,
			}},
			observed: group{priority: PriorityNormal, count: 3, at: time.Minute, takes: 10 * time.Millisecond},
			want:     time.Minute,
		},
		{
			// Low gets more than its share on the last worker, so it never has a turn when the quiet namespace frees a worker.
			name:     "a Low key of a namespace whose edits keep it at its limit",
			workers:  5,
			others:   []group{backlog(quiet, PriorityHigh), backlog("busy", PriorityLow)},
			observed: every10s(PriorityLow),
			want:     5 * time.Second,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if testing.Short() && slices.ContainsFunc(test.others, func(g group) bool { return g.count > 1000 }) {
				t.Skip("simulates thousands of keys for two hours")
			}
			test.observed.namespace = quiet
			l := load{withDefaults(Options{Workers: test.workers}), 2 * time.Hour, append(test.others, test.observed)}

			waits := l.runOurs(t)

			l.checkBounds(t, waits)
			if got := longestWait(waits, flow{quiet, test.observed.priority}); got > test.want {
				t.Errorf("a key has waited for %v, want at most %v", got, test.want)
			}
		})
	}
}
