package controller

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

// oneKey is a controller for which every event of a cluster enqueues the key n/app.
type oneKey struct {
	*Queue
	mu       sync.Mutex
	outcomes []Outcome
}

func startOneKey(t *testing.T, c *cluster, o Options, reconcile func(context.Context) (Result, error)) *oneKey {
	k := &oneKey{}
	o.OnReconcile = func(outcome Outcome) {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.outcomes = append(k.outcomes, outcome)
	}
	k.Queue = newQueue(t, o)
	c.watch(k.Enqueue(func(metav1.Object) []cache.ObjectName { return []cache.ObjectName{key("n", "app")} }))
	run(t, k.Queue, func(ctx context.Context, _ cache.ObjectName) (Result, error) { return reconcile(ctx) })
	return k
}

// during returns the outcomes of the next period.
func (k *oneKey) during(period time.Duration) []Outcome {
	k.mu.Lock()
	before := len(k.outcomes)
	k.mu.Unlock()
	advance(period)
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.outcomes[before:])
}

// failure returns the latest outcome if the key is failing, and otherwise zero.
func (k *oneKey) failure() Outcome {
	for _, e := range k.Entries() {
		if e.Last.ConsecutiveFailures > 0 {
			return e.Last
		}
	}
	return Outcome{}
}

// react calls f for each added or changed object, after a delay, as another controller would.
func react(t *testing.T, c *cluster, delay time.Duration, f func(*corev1.ConfigMap)) {
	handle := func(o any) {
		go func() {
			if sleep(t.Context(), delay) {
				f(o.(*corev1.ConfigMap))
			}
		}()
	}
	c.watch(cache.ResourceEventHandlerFuncs{AddFunc: handle, UpdateFunc: func(_, o any) { handle(o) }})
}

// loopCase is a loop that lasts while hasCause is true.
type loopCase struct {
	reconcile   func(ctx context.Context, c *cluster, hasCause bool) error
	otherWriter func(c *cluster, o *corev1.ConfigMap) // reacts to each event
	want        string
}

func stamp(names ...string) func(context.Context, *cluster, bool) error {
	return func(ctx context.Context, c *cluster, hasCause bool) error {
		for _, name := range names {
			if hasCause {
				c.write(ctx, name, "time", time.Now().UnixNano())
			}
		}
		return nil
	}
}

func ensureChild(ctx context.Context, c *cluster, _ bool) error {
	c.ensure(ctx, "child", "color", "red")
	return nil
}

func manyChildren(count int) (names []string) {
	for n := range count {
		names = append(names, fmt.Sprint("child-", n))
	}
	return names
}

var loopCases = map[string]loopCase{
	"the time in its object": {
		reconcile: stamp("app"),
		want:      "hot loop: each reconcile changes .data.time of ConfigMap n/app, which triggers the next",
	},
	"the time in a child": {reconcile: stamp("child"), want: "changes .data.time of ConfigMap n/child,"},
	"the time in ten fields": {
		reconcile: func(ctx context.Context, c *cluster, hasCause bool) error {
			for n := 0; hasCause && n < 10; n++ {
				c.write(ctx, "app", fmt.Sprint("time", n), time.Now().UnixNano())
			}
			return nil
		},
		want: "changes .data.time",
	},
	"the time in 30 children": {reconcile: stamp(manyChildren(30)...), want: "changes .data.time of ConfigMap n/child-"},
	"an error and the time": {
		reconcile: func(ctx context.Context, c *cluster, hasCause bool) error {
			if !hasCause {
				return nil
			}
			c.write(ctx, "app", "failedAt", time.Now().UnixNano())
			return errDown
		},
		want: "changes .data.failedAt of ConfigMap n/app, which triggers the next. It also fails: the dependency is down",
	},
	"a write that changes nothing once the cause has gone": {
		reconcile: func(ctx context.Context, c *cluster, hasCause bool) error {
			c.write(ctx, "app", "time", map[bool]any{true: time.Now().UnixNano(), false: c.get("app", "time")}[hasCause])
			return nil
		},
		want: "changes .data.time",
	},
	"another writer wants another value": {
		reconcile: ensureChild,
		otherWriter: func(c *cluster, o *corev1.ConfigMap) {
			if o.Data["color"] == "red" {
				c.set(o.Name, "color", "blue")
			}
		},
		want: "hot loop: another writer keeps changing .data.color of ConfigMap n/child, and each reconcile changes it back",
	},
	"somebody changes the child, and then deletes it": {
		reconcile: ensureChild,
		otherWriter: func(c *cluster, o *corev1.ConfigMap) {
			if o.Data["seen"] != "" {
				c.delete("child")
			} else if o.Name == "child" {
				c.set("child", "seen", true)
			}
		},
		want: "keeps being deleted",
	},
	"somebody deletes the child": {
		reconcile:   ensureChild,
		otherWriter: func(c *cluster, _ *corev1.ConfigMap) { c.delete("child") },
		want:        "hot loop: ConfigMap n/child keeps being deleted as soon as it is created",
	},
}

func TestLoopBacksOffAndIsNamed(t *testing.T) {
	for name, test := range loopCases {
		for _, delay := range []time.Duration{0, 20 * time.Millisecond, 150 * time.Millisecond} { // of the watch and the other writer
			t.Run(fmt.Sprint(name, "/", delay), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test.run(t, delay) }) })
		}
	}
}

func (test loopCase) run(t *testing.T, delay time.Duration) {
	c := newCluster(t)
	c.setLag(delay)
	var hasCause atomic.Bool
	hasCause.Store(true)
	k := startOneKey(t, c, Options{}, func(ctx context.Context) (Result, error) {
		return Result{}, test.reconcile(ctx, c, hasCause.Load())
	})
	timeToEnd := DefaultMaxDelay + time.Second
	if test.otherWriter != nil {
		timeToEnd += reactionTime
		react(t, c, delay, func(o *corev1.ConfigMap) {
			if hasCause.Load() {
				test.otherWriter(c, o)
			}
		})
	}
	c.set("app", "spec", 1)

	firstMinute := k.during(10 * time.Second)
	reported := k.failure()
	if reported.Result != ResultLoop || !strings.Contains(reported.Reason, test.want) {
		t.Fatalf("after 10 s: got the result %q with the reason %q, want a loop with %q", reported.Result, reported.Reason, test.want)
	}
	if firstMinute = append(firstMinute, k.during(50*time.Second)...); len(firstMinute) > 100 {
		t.Errorf("got %d reconciles in the first minute, want at most 100", len(firstMinute))
	}
	if got, limit := len(k.during(10*time.Minute)), int(10*time.Minute/(DefaultMaxDelay/2))+1; got > limit {
		t.Errorf("got %d reconciles in the next 10 minutes, want at most %d, as for a failing key", got, limit)
	}
	if got := k.failure().FailingSince; got != reported.FailingSince {
		t.Errorf("got a key that fails since %v, want it to have failed without a break since %v", got, reported.FailingSince)
	}

	for n := range 20 {
		c.set("app", "spec", n+2)
		isEdit := func(t Trigger) bool { return slices.Equal(t.Fields, []string{".data.spec"}) }
		got := k.during(delay + time.Second)
		if !slices.ContainsFunc(got, func(o Outcome) bool { return o.MoreTriggers > 0 || slices.ContainsFunc(o.Triggers, isEdit) }) {
			t.Fatalf("edit %d: got the reconciles %v within a second, want one for the edit", n, got)
		}
		if len(got) > 2 {
			t.Fatalf("edit %d: got %d reconciles within a second, want the key to stay in backoff", n, len(got))
		}
	}

	hasCause.Store(false)
	advance(timeToEnd)
	if got := k.failure(); got.Result != "" {
		t.Errorf("%v after the cause has gone: got the failure %q, want none", timeToEnd, got.Reason)
	}
	if got := k.during(time.Hour); len(got) > 1 { // client-go cannot cancel a retry
		t.Errorf("afterwards: got %d more reconciles, want at most 1", len(got))
	}
}

// A repair that writes the looping field looks like one more repetition. Only the next reconcile shows that the loop has ended.
func TestLoopEndsOneBackoffAfterItsFieldIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var isOver atomic.Bool
		withoutJitter := workqueue.NewTypedItemExponentialFailureRateLimiter[cache.ObjectName](DefaultBaseDelay, DefaultMaxDelay)
		k := startOneKey(t, c, Options{RateLimiter: withoutJitter}, func(ctx context.Context) (Result, error) {
			if isOver.Load() {
				c.ensure(ctx, "child", "time", "none")
			} else {
				c.write(ctx, "child", "time", time.Now().UnixNano())
			}
			return Result{}, nil
		})
		c.set("app", "spec", 1)
		advance(5 * time.Minute)

		isOver.Store(true)
		advance(DefaultMaxDelay)
		if value, result := c.get("child", "time"), k.failure().Result; value != "none" || result != ResultLoop {
			t.Errorf("after one backoff: got the value %q and the result %q, want it repaired, and still a loop", value, result)
		}
		advance(DefaultMaxDelay)
		if got := k.failure(); got.Result != "" {
			t.Errorf("after two backoffs: got the failure %q, want none", got.Reason)
		}
	})
}

// tenTimesASecond calls edit for a minute, with jitter, so that edits meet reconciles at every point.
func tenTimesASecond(edit func(n int)) {
	for n := range 600 {
		edit(n)
		time.Sleep(50*time.Millisecond + rand.N(100*time.Millisecond))
	}
}

func TestBusyKeyIsNeitherSlowedNorReported(t *testing.T) {
	editSpec := func(c *cluster) { tenTimesASecond(func(n int) { c.set("app", "spec", n) }) }
	for name, test := range map[string]struct {
		users     func(*cluster)
		reconcile func(context.Context, *cluster)
	}{
		"a source is copied into a target": {editSpec, func(ctx context.Context, c *cluster) {
			c.ensure(ctx, "target", "spec", c.get("app", "spec"))
		}},
		"each edit is noted in the same object": {editSpec, func(ctx context.Context, c *cluster) {
			c.ensure(ctx, "app", "observed", c.get("app", "spec"))
		}},
		"the same, written whether or not it differs": {editSpec, func(ctx context.Context, c *cluster) {
			c.write(ctx, "app", "observed", c.get("app", "spec"))
		}},
		"the same, by a slow reconcile": {editSpec, func(ctx context.Context, c *cluster) {
			spec := c.get("app", "spec")
			time.Sleep(150 * time.Millisecond)
			c.write(ctx, "app", "observed", spec)
		}},
		"each reconcile sends a write that changes nothing": {editSpec, func(ctx context.Context, c *cluster) {
			c.write(ctx, "app", "constant", true)
		}},
		"100 children are created, one in each reconcile": {
			func(c *cluster) { c.set("app", "spec", 1) },
			func(ctx context.Context, c *cluster) {
				children := manyChildren(100)
				if n := slices.IndexFunc(children, func(name string) bool { return c.get(name, "a") == "" }); n >= 0 {
					c.write(ctx, children[n], "a", "b")
					c.write(ctx, "app", "children", n+1)
				}
			},
		},
		"100 older children are deleted in turn, and replaced": {
			func(c *cluster) {
				c.set("app", "spec", 1)
				time.Sleep(time.Minute)
				tenTimesASecond(func(n int) { c.delete(fmt.Sprint("child-", n%100)) })
			},
			func(ctx context.Context, c *cluster) {
				for _, name := range manyChildren(100) {
					c.ensure(ctx, name, "a", "b")
				}
			},
		},
		"children are consumed at once, and replaced under new names": {
			func(c *cluster) {
				c.set("app", "spec", 1)
				tenTimesASecond(func(int) { c.delete("child-" + c.get("app", "latest")) })
			},
			func(ctx context.Context, c *cluster) {
				if c.get("child-"+c.get("app", "latest"), "a") == "" {
					suffix := fmt.Sprint(time.Now().UnixNano())
					c.write(ctx, "child-"+suffix, "a", "b")
					c.write(ctx, "app", "latest", suffix)
				}
			},
		},
		"one key stands for thousands of busy objects": {
			func(c *cluster) {
				for n := range 4000 {
					c.set(fmt.Sprint("backend-", rand.N(3000)), "address", n)
					c.set("clock", "n", n)
					time.Sleep(time.Millisecond)
				}
			},
			func(ctx context.Context, c *cluster) { c.ensure(ctx, "configuration", "n", c.get("clock", "n")) },
		},
	} {
		for _, lag := range []time.Duration{0, 20 * time.Millisecond, 300 * time.Millisecond} {
			t.Run(fmt.Sprint(name, "/", lag), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t)
					c.setLag(lag)
					k := startOneKey(t, c, Options{}, func(ctx context.Context) (Result, error) {
						test.reconcile(ctx, c)
						return Result{}, nil
					})

					test.users(c)
					advance(time.Minute)

					if len(k.outcomes) < 100 {
						t.Errorf("got %d reconciles, want at least 100", len(k.outcomes))
					}
					for n, o := range k.outcomes {
						if o.Result != ResultSuccess || o.QueueDuration > 0 {
							t.Fatalf("reconcile %d: got %q (%s) after %v, want a success at once", n, o.Result, o.Reason, o.QueueDuration)
						}
					}
				})
			})
		}
	}
}

func TestPollerOfAChangingValueIsNoLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.setLag(20 * time.Millisecond)
		k := startOneKey(t, c, Options{}, func(ctx context.Context) (Result, error) {
			c.ensure(ctx, "app", "progress", time.Now().UnixMilli()/170)
			return Result{RequeueAfter: time.Second}, nil
		})
		c.set("app", "spec", 1)

		for _, o := range k.during(10 * time.Minute) {
			if o.Loop != nil {
				t.Fatalf("got %q, want no loop", o.Reason)
			}
		}
	})
}

func TestLoopOfABusyKeyEnds(t *testing.T) {
	for name, test := range loopCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				var hasCause atomic.Bool
				hasCause.Store(true)
				k := startOneKey(t, c, Options{}, func(ctx context.Context) (Result, error) {
					time.Sleep(150 * time.Millisecond)
					c.ensure(ctx, "app", "observed", c.get("app", "spec"))
					return Result{}, test.reconcile(ctx, c, hasCause.Load())
				})
				react(t, c, 0, func(o *corev1.ConfigMap) {
					if test.otherWriter != nil && hasCause.Load() {
						test.otherWriter(c, o)
					}
				})
				c.set("app", "spec", -1)
				advance(time.Minute)
				if k.failure().Loop == nil {
					t.Fatal("got no loop, want one before the edits begin")
				}

				hasCause.Store(false)
				tenTimesASecond(func(n int) { c.set("app", "spec", n) })

				if got := k.failure().Reason; got != "" {
					t.Errorf("after a minute of edits: got the failure %q, want none", got)
				}
			})
		})
	}
}

func TestOfTwoFightingQueuesOneGoesOnReporting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.setLag(time.Millisecond)
		var fighters []*oneKey
		for _, color := range []string{"red", "blue"} {
			fighters = append(fighters, startOneKey(t, c, Options{}, func(ctx context.Context) (Result, error) {
				c.ensure(ctx, "app", "color", color)
				return Result{}, nil
			}))
		}
		c.set("app", "spec", 1)

		advance(10 * time.Minute)

		var longest time.Duration
		for _, k := range fighters {
			if failure := k.failure(); failure.Loop != nil && !failure.Loop.OwnWrite {
				longest = max(longest, time.Since(failure.FailingSince))
			}
			if got := len(k.outcomes); got > 200 {
				t.Errorf("got %d reconciles of one of them in 10 minutes, want at most 200", got)
			}
		}
		if longest < 9*time.Minute {
			t.Errorf("got a report of the other writer for %v, want one since the first minute", longest)
		}
	})
}

func TestWhatALoopNeverDelays(t *testing.T) {
	for name, test := range map[string]struct {
		options    Options
		result     Result
		err        error
		wantGap    time.Duration
		wantResult ResultType
		wantNamed  bool
	}{
		"a RequeueAfter": {
			result:  Result{RequeueAfter: time.Second},
			wantGap: time.Second, wantResult: ResultLoop, wantNamed: true,
		},
		"an event after a terminal error":       {err: TerminalError(errDown), wantResult: ResultTerminal, wantNamed: true},
		"a controller that has switched it off": {options: Options{DisableLoopDetection: true}, wantResult: ResultSuccess},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				k := startOneKey(t, c, test.options, func(ctx context.Context) (Result, error) {
					c.write(ctx, "app", "time", time.Now().UnixNano())
					return test.result, test.err
				})
				c.set("app", "spec", 1)

				outcomes := k.during(20 * time.Second)

				for n := 1; n < len(outcomes); n++ {
					if gap := outcomes[n].StartTime.Sub(outcomes[n-1].StartTime) - requestTime; gap > test.wantGap {
						t.Fatalf("got a pause of %v before reconcile %d, want at most %v", gap, n, test.wantGap)
					}
				}
				last := outcomes[len(outcomes)-1]
				if time.Since(last.StartTime) > test.wantGap+2*requestTime {
					t.Errorf("got the last reconcile %v ago, want them to go on", time.Since(last.StartTime))
				}
				if last.Result != test.wantResult || strings.Contains(last.Reason, "hot loop") != test.wantNamed {
					t.Errorf("got %q with the reason %q, want %q and the loop named: %t",
						last.Result, last.Reason, test.wantResult, test.wantNamed)
				}
			})
		})
	}
}

func TestEditsAreServedWhileAThousandKeysLoop(t *testing.T) {
	if testing.Short() {
		t.Skip("a large simulation")
	}
	synctest.Test(t, func(t *testing.T) {
		c, q, names := newCluster(t), newQueue(t, Options{}), manyChildren(1000)
		c.watch(q.EnqueueSelf())
		run(t, q, func(ctx context.Context, key cache.ObjectName) (Result, error) {
			c.ensure(ctx, key.Name, "observed", c.get(key.Name, "spec"))
			if key.Name != "healthy" {
				c.write(ctx, key.Name, "time", time.Now().UnixNano())
			}
			return Result{}, nil
		})
		for _, name := range names {
			c.set(name, "spec", "")
		}
		advance(2 * time.Minute)

		if got := len(q.Entries()); got != len(names) {
			t.Errorf("got %d entries, want the %d that loop", got, len(names))
		}
		for n, looping := range names[:20] {
			c.set(looping, "spec", n)
			c.set("healthy", "spec", n)
			advance(100 * time.Millisecond)
			if got, want := c.get(looping, "observed")+c.get("healthy", "observed"), fmt.Sprint(n)+fmt.Sprint(n); got != want {
				t.Errorf("100 ms after edit %d of a looping and a healthy key: got the results %q, want %q", n, got, want)
			}
		}
	})
}

func TestKeysAtRestAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, q := newCluster(t), newQueue(t, Options{})
		run(t, q, func(ctx context.Context, key cache.ObjectName) (Result, error) {
			c.write(ctx, key.Name, "a", "b")
			return Result{}, nil
		})

		for _, name := range manyChildren(100) {
			q.Add(key("n", name))
			advance(time.Second)
		}

		if kept, shown := len(q.tracker.items), len(q.Entries()); kept > 4 || shown > 0 {
			t.Errorf("got %d keys in the tracker and %d entries, want only the keys of the last seconds, and no entry", kept, shown)
		}
	})
}

// Loops, fights, errors and requeues start and stop at random, among edits of every field. client-go's workqueue gets the same events.
// Each key that it has handed out after an event must also be reconciled by ours, within one backoff.
func TestNoEventIsLost(t *testing.T) {
	first := cmp.Or(*seed, rand.Uint64())
	for seed := first; seed-first < 20; seed++ {
		t.Run(fmt.Sprint("-seed=", seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runRandomLoops(t, seed) }) })
	}
}

func runRandomLoops(t *testing.T, seed uint64) {
	const (
		quiet = iota
		stamps
		stampsAndFails
		stampsAndRequeues
		stampsAndGivesUp
		fights
		behaviors
	)
	random, c, names := rand.New(rand.NewPCG(seed, 0)), newCluster(t), manyChildren(4)
	var mu sync.Mutex
	behavior, unserved, loops := map[string]int{}, map[string]time.Time{}, 0 // unserved: the oldest event since the last reconcile
	behaviorOf := func(name string) int {
		mu.Lock()
		defer mu.Unlock()
		return behavior[name]
	}

	reference := workqueue.NewTyped[string]()
	defer reference.ShutDown()
	q := newQueue(t, Options{OnReconcile: func(o Outcome) {
		mu.Lock()
		defer mu.Unlock()
		if o.Result == ResultLoop {
			loops++
		}
	}})
	// The reference hands out a key before ours gets the event, so a reconcile for that event begins afterwards.
	c.watch(q.Enqueue(func(o metav1.Object) []cache.ObjectName {
		reference.Add(o.GetName())
		name, _ := reference.Get()
		defer reference.Done(name)
		mu.Lock()
		defer mu.Unlock()
		unserved[name] = cmp.Or(unserved[name], time.Now())
		return []cache.ObjectName{key("n", name)}
	}))
	react(t, c, 10*time.Millisecond, func(o *corev1.ConfigMap) {
		if behaviorOf(o.Name) == fights && o.Data["color"] == "red" {
			c.set(o.Name, "color", "blue")
		}
	})
	run(t, q, func(ctx context.Context, key cache.ObjectName) (Result, error) {
		mu.Lock()
		if since, found := unserved[key.Name]; found && time.Since(since) > DefaultMaxDelay+time.Second {
			t.Errorf("%s: got an event that has waited for %v, want at most one backoff", key.Name, time.Since(since))
		}
		delete(unserved, key.Name)
		mu.Unlock()

		b := behaviorOf(key.Name)
		c.ensure(ctx, key.Name, "color", "red")
		if b != quiet && b != fights {
			c.write(ctx, key.Name, "time", time.Now().UnixNano())
		}
		switch b {
		case stampsAndFails:
			return Result{}, errDown
		case stampsAndRequeues:
			return Result{RequeueAfter: 2 * time.Second}, nil
		case stampsAndGivesUp:
			time.Sleep(200 * time.Millisecond) // nothing slows this one down
			return Result{}, TerminalError(errDown)
		}
		return Result{}, nil
	})

	for n := range 150 {
		switch name := names[random.IntN(len(names))]; random.IntN(6) {
		case 0, 1:
			mu.Lock()
			behavior[name] = random.IntN(behaviors)
			mu.Unlock()
		case 2:
			c.setLag([]time.Duration{0, time.Millisecond, 300 * time.Millisecond}[random.IntN(3)])
		case 3:
			c.delete(name)
		default:
			c.set(name, []string{"spec", "time", "color"}[random.IntN(3)], n)
		}
		time.Sleep(time.Duration(random.ExpFloat64() * float64(2*time.Second)))
	}
	mu.Lock()
	clear(behavior)
	mu.Unlock()
	advance(2 * time.Minute)

	if len(unserved) > 0 || len(q.Entries()) > 0 || loops == 0 {
		t.Errorf("got the events %v without a reconcile, the entries %v and %d loops, want none, none and some",
			unserved, q.Entries(), loops)
	}
}
