package fairqueue

// level holds the keys of one priority, grouped by namespace, and tracks the worker time that they
// use.
type level struct {
	share           float64
	charged         float64 // the charged worker time in seconds, divided by share
	maxRank         float64 // the highest rank that the level can have until its next turn (rule 3)
	queued, running int

	flows    map[string]*flow // keyed by namespace
	waiting  flowHeap         // the flows that have queued keys and are not skipped
	arrivals uint64           // how many times a flow was added to waiting

	// virtualTime is the charge that the busy flows have reached. An idle flow that gets a key is
	// raised to this charge (rule 4).
	virtualTime float64
}

// rank returns the level's charge, including the deposits of its running keys. The level with the
// lowest rank has the next turn.
func (l *level) rank() float64 {
	return min(l.charged+deposit*float64(l.running)/l.share, l.maxRank)
}

// raiseTo applies rule 4 to a level that cannot have a turn. next is the level that has the turn.
func (l *level) raiseTo(next *level) {
	charged := min(next.charged, next.maxRank)
	l.charged = max(l.charged, charged)
	l.maxRank = max(l.maxRank, charged)
}

// flowFor returns the flow of the item's namespace, and creates the flow if it does not exist.
func (l *level) flowFor(i *Item) *flow {
	if f := l.flows[i.Key.Namespace]; f != nil {
		return f
	}
	f := &flow{level: l, namespace: i.Key.Namespace, index: notWaiting}
	if previous := i.flow; previous != nil && previous.level == l {
		// A flow is deleted while its only key waits for a retry or a requeue. Its charge remains.
		f.charged = previous.charged
	}
	l.flows[f.namespace] = f
	return f
}
