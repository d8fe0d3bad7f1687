package controller

import (
	"container/heap"
	"container/list"
	"math"
	"slices"
	"time"
)

// fairQueue decides which key is next, by start-time fair queuing (Goyal, Vin and Cheng, 1996). It has a level for each
// priority, and within a level a flow for each namespace. The rules are:
//
//  1. While a key holds a worker, its level and its flow are charged for that time. The charge of a level is divided by
//     its share.
//  2. The next key comes from the level with the lowest charge, and is the oldest one in the flow with the lowest
//     charge there.
//  3. Each running key adds a deposit to both charges until it is done. Otherwise slow keys could take all workers at
//     once, before they have been charged anything.
//  4. When a level or a flow had nothing queued and gets a key, its charge is raised to that of the others. Otherwise it
//     could save up the time that it did not use, and then hold up everybody else.
//
// So each gets its share of the workers' time, however many and however slow its keys are, and what it leaves goes to the
// rest. A fairQueue is not safe for concurrent use: the tracker's mutex guards it.
type fairQueue struct {
	levels       [High + 1]level // by Priority
	running      []*flow         // one element for each running key
	chargedUntil time.Time       // when chargeRunning was last called
}

// Charges are seconds of worker time. They are float64 because a time.Duration would overflow: that of 1,000 busy
// workers after 107 days.
const (
	// deposit is what a running key is assumed to need beyond what it has had.
	deposit = 1.0
	// overhead is charged once for each key, so that keys which take no time, as on a fake clock, are not free.
	overhead = 0.0001
)

// level holds the keys of one priority.
type level struct {
	share           float64
	charged         float64 // divided by share
	workerSeconds   float64 // what its keys have really used, for metrics
	queued, running int

	flows    map[string]*flow // by namespace
	waiting  flowHeap         // those with queued keys
	arrivals uint64           // how often a flow has joined waiting

	// virtualTime is what a flow would have been charged if it had always been there and had always got an equal part.
	// A new flow starts from it (rule 4). If it started from the lowest charge, a stream of new flows would starve the rest.
	virtualTime float64
}

// flow holds the keys of one namespace within a level. It exists only while one of them is queued or running.
type flow struct {
	level     *level
	namespace string
	charged   float64
	keys      list.List // of *item, the oldest first
	running   int

	arrival uint64 // orders flows of equal rank
	index   int    // in level.waiting, while keys is not empty
}

// position is where an item is queued, or counts as running.
type position struct {
	flow    *flow
	element *list.Element // in flow.keys
}

// rank is the charge plus the deposits (rule 3). The lowest rank is served first.
func (l *level) rank() float64 { return l.charged + deposit*float64(l.running)/l.share }
func (f *flow) rank() float64  { return f.charged + deposit*float64(f.running) }

func newFairQueue(shares map[Priority]int) *fairQueue {
	q := &fairQueue{}
	for priority := range High + 1 {
		q.levels[priority] = level{share: float64(shares[priority]), flows: map[string]*flow{}}
	}
	return q
}

// len returns the number of queued keys.
func (q *fairQueue) len() int {
	return q.levels[Low].queued + q.levels[Normal].queued + q.levels[High].queued
}

// push queues an item behind the others of its priority and namespace.
func (q *fairQueue) push(i *item, now time.Time) {
	q.chargeRunning(now)
	l := &q.levels[i.Priority]
	if l.queued == 0 {
		q.catchUp(i.Priority)
	}
	f := l.flows[i.Key.Namespace]
	if f == nil {
		f = &flow{level: l, namespace: i.Key.Namespace}
		l.flows[f.namespace] = f
	}
	if f.keys.Len() == 0 {
		f.charged = max(f.charged, l.virtualTime)
		l.arrivals++
		f.arrival = l.arrivals
		heap.Push(&l.waiting, f)
	}
	i.position = position{flow: f, element: f.keys.PushBack(i)}
	l.queued++
}

// catchUp applies rule 4 to a level that had no key queued.
func (q *fairQueue) catchUp(priority Priority) {
	l, least := &q.levels[priority], q.leastCharged()
	l.charged = max(l.charged, least)
	if priority == High {
		// An edit must not wait because earlier edits have hung, so High is forgiven its excess charge. One deposit of it
		// remains, or an object that keeps triggering itself would always be next.
		l.charged = min(l.charged, least+deposit/l.share)
	}
}

// leastCharged returns the lowest charge among the levels that have keys queued. If the queue is empty, no level is being
// held up by another. It then returns the highest charge, so that the past no longer counts against any of them.
func (q *fairQueue) leastCharged() float64 {
	if q.len() == 0 {
		return max(q.levels[Low].charged, q.levels[Normal].charged, q.levels[High].charged)
	}
	least := math.Inf(1)
	for priority := range High + 1 {
		if l := &q.levels[priority]; l.queued > 0 {
			least = min(least, l.charged)
		}
	}
	return least
}

// remove takes a queued item out.
func (q *fairQueue) remove(i *item) {
	f := i.position.flow
	f.dequeue(i)
	f.deleteIfEmpty()
}

// pop returns the next item, which counts as running until finish is called. The queue must not be empty.
func (q *fairQueue) pop(now time.Time) *item {
	q.chargeRunning(now)
	l := q.nextLevel()
	f := l.waiting[0]
	i := f.keys.Front().Value.(*item)
	f.dequeue(i)

	// f can be ahead of virtualTime, because it also gets the time that other flows leave unused. A new flow must not get
	// credit for that.
	l.virtualTime = max(l.virtualTime, f.charged)

	q.running = append(q.running, f)
	l.running++
	f.running++
	f.charge(overhead)
	return i
}

// nextLevel returns the level with the lowest rank that has keys queued. The higher priority wins a tie.
func (q *fairQueue) nextLevel() (next *level) {
	for priority := High; priority >= Low; priority-- {
		if l := &q.levels[priority]; l.queued > 0 && (next == nil || l.rank() < next.rank()) {
			next = l
		}
	}
	return next
}

// finish stops charging for an item from pop. A second call has no effect: it comes when an abandoned reconcile returns.
func (q *fairQueue) finish(i *item, now time.Time) {
	f := i.position.flow
	if f == nil {
		return
	}
	i.position = position{}
	q.chargeRunning(now)

	n := slices.Index(q.running, f)
	q.running = slices.Delete(q.running, n, n+1)
	f.level.running--
	f.running--
	f.reorder()
	f.deleteIfEmpty()
}

// chargeRunning charges each running key for the time since the last call.
func (q *fairQueue) chargeRunning(now time.Time) {
	seconds := now.Sub(q.chargedUntil).Seconds()
	q.chargedUntil = now
	for _, f := range q.running {
		f.charge(seconds)
		f.level.workerSeconds += seconds
	}
}

// charge adds worker time to the charges of f and its level.
func (f *flow) charge(seconds float64) {
	l := f.level
	l.charged += seconds / l.share
	if l.queued == 0 {
		return // f holds up no other namespace, so this time must not count against it later
	}
	l.virtualTime += seconds / float64(len(l.flows))
	f.charged += seconds
	f.reorder()
}

// reorder must be called after the rank of f has changed.
func (f *flow) reorder() {
	if f.keys.Len() > 0 {
		heap.Fix(&f.level.waiting, f.index)
	}
}

func (f *flow) dequeue(i *item) {
	f.keys.Remove(i.position.element)
	f.level.queued--
	if f.keys.Len() == 0 {
		heap.Remove(&f.level.waiting, f.index)
	}
}

func (f *flow) deleteIfEmpty() {
	if f.keys.Len() == 0 && f.running == 0 {
		delete(f.level.flows, f.namespace)
	}
}

// flowHeap implements heap.Interface, with the lowest rank first.
type flowHeap []*flow

func (h flowHeap) Len() int { return len(h) }

func (h flowHeap) Less(i, j int) bool {
	if a, b := h[i].rank(), h[j].rank(); a != b {
		return a < b
	}
	return h[i].arrival < h[j].arrival
}

func (h flowHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *flowHeap) Push(element any) {
	f := element.(*flow)
	f.index = len(*h)
	*h = append(*h, f)
}

func (h *flowHeap) Pop() any {
	last := len(*h) - 1
	f := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return f
}
