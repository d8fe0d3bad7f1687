package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

var errDependencyDown = errors.New("the dependency is down")

// result holds the measurements for one queue. All times are relative to the start of the
// simulation.
type result struct {
	groups []groupResult
	edits  []editResult
}

type groupResult struct {
	converged  []time.Duration // when each key first succeeded, in ascending order
	reconciles []int           // how many reconciles started in each second
	workerTime time.Duration
	// longestInterval is the longest time between the starts of two reconciles of a key, or between
	// the start of a key's last reconcile and the end of the simulation.
	longestInterval time.Duration
}

type editResult struct {
	at, latency time.Duration
	done        bool // if false, latency is the time until the simulation ended
}

// object is the state of one key of a group.
type object struct {
	group     int
	converged bool
	lastStart time.Time
}

// simulation is one run of a workload.
type simulation struct {
	config *config
	start  time.Time
	ended  <-chan struct{}

	objects map[cache.ObjectName]*object
	edits   map[cache.ObjectName]*editResult

	mu     sync.Mutex // guards result, and the values of both maps
	result result
}

// simulate runs the workload on one queue. It must be called in a synctest bubble.
func simulate(c *config, runQueue queueRunner) *result {
	ctx, cancel := context.WithTimeout(context.Background(), c.duration)
	defer cancel()
	s := &simulation{config: c, start: time.Now(), ended: ctx.Done(),
		objects: map[cache.ObjectName]*object{}, edits: map[cache.ObjectName]*editResult{}}

	random := rand.New(rand.NewPCG(c.seed, 0))
	feed := func(add addFunc) {
		s.enqueueObjects(random, add)
		s.scheduleEdits(random, add)
	}
	runQueue(ctx, c.settings.QueueOptions(controller.Options{}), feed, s.reconcile)

	for _, o := range s.objects {
		s.endInterval(o)
	}
	return &s.result
}

func (s *simulation) enqueueObjects(random *rand.Rand, add addFunc) {
	var keys []cache.ObjectName
	for index, g := range s.config.groups {
		s.result.groups = append(s.result.groups, groupResult{reconciles: make([]int, s.config.duration/time.Second+1)})
		for n := range g.count {
			key := cache.NewObjectName(g.namespaceOf(n), fmt.Sprint(index, "-", n))
			s.objects[key] = &object{group: index}
			keys = append(keys, key)
		}
	}
	for _, n := range random.Perm(len(keys)) {
		add(keys[n], s.config.groups[s.objects[keys[n]].group].priority)
	}
}

// namespaceOf returns the namespace of the group's nth key, such as "default-0". Groups with the
// same namespace field share namespaces, even if they are spread over different numbers of
// namespaces.
func (g group) namespaceOf(n int) string { return fmt.Sprint(g.namespace, "-", n%g.namespaces) }

func (s *simulation) scheduleEdits(random *rand.Rand, add addFunc) {
	c := s.config
	if c.editInterval == 0 {
		return
	}
	s.result.edits = make([]editResult, c.duration/c.editInterval)
	for n := range s.result.edits {
		at := time.Duration(n)*c.editInterval + time.Duration(random.Int64N(int64(c.editInterval)))
		key := cache.NewObjectName(c.groups[0].namespaceOf(n), fmt.Sprint("edit-", n))
		s.result.edits[n] = editResult{at: at, latency: c.duration - at}
		s.edits[key] = &s.result.edits[n]
		time.AfterFunc(at, func() { add(key, controller.PriorityHigh) })
	}
}

func (s *simulation) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	if edit, found := s.edits[key]; found {
		return controller.Result{}, s.reconcileEdit(ctx, edit)
	}
	o := s.objects[key]
	start := time.Now()
	g := s.config.groups[o.group]
	s.recordStart(o)

	var err error
	if g.failing || start.Sub(s.start) < g.outage {
		err = errors.Join(s.work(ctx, g.failureTakes), controller.RetryAfter(errDependencyDown, g.retryAfter))
	} else {
		err = s.work(ctx, g.takes)
	}

	s.recordEnd(o, err)
	return controller.Result{RequeueAfter: g.every}, err
}

func (s *simulation) reconcileEdit(ctx context.Context, edit *editResult) error {
	if err := s.work(ctx, s.config.editTakes); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	edit.latency = time.Since(s.start) - edit.at
	edit.done = true
	return nil
}

// work holds the worker for some time. It fails if the reconcile times out or the simulation ends.
func (s *simulation) work(ctx context.Context, takes time.Duration) error {
	select {
	case <-time.After(takes):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.ended:
		return context.Canceled
	}
}

func (s *simulation) recordStart(o *object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.result.groups[o.group].reconciles[time.Since(s.start)/time.Second]++
	s.endInterval(o)
	o.lastStart = time.Now()
}

func (s *simulation) recordEnd(o *object, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.result.groups[o.group]
	r.workerTime += time.Since(o.lastStart)
	if err == nil && !o.converged {
		o.converged = true
		r.converged = append(r.converged, time.Since(s.start))
	}
}

// endInterval updates the group's longestInterval with the time since the last reconcile of o
// started. It does nothing if o was never reconciled.
func (s *simulation) endInterval(o *object) {
	if r := &s.result.groups[o.group]; !o.lastStart.IsZero() {
		r.longestInterval = max(r.longestInterval, time.Since(o.lastStart))
	}
}
