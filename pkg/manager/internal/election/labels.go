package election

import (
	"context"
	"maps"
	"sync"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// leaseLabels holds the labels to set on the Lease. Unlike LeaseLock.Labels, it can safely be
// changed while the leader election is running.
type leaseLabels struct {
	mu  sync.Mutex
	all map[string]string
}

func (l *leaseLabels) set(key, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all == nil {
		l.all = map[string]string{}
	}
	l.all[key] = value
}

func (l *leaseLabels) clone() map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.all)
}

// labeledLock wraps a LeaseLock so that every create or update of the Lease also writes the current
// labels.
type labeledLock struct {
	*resourcelock.LeaseLock
	labels *leaseLabels
}

func (l labeledLock) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	l.Labels = l.labels.clone()
	return l.LeaseLock.Create(ctx, r)
}

func (l labeledLock) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	l.Labels = l.labels.clone()
	return l.LeaseLock.Update(ctx, r)
}
