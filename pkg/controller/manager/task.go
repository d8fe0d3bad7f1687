package manager

import (
	"context"
	"slices"

	"k8s.io/klog/v2"
)

// AddTask adds a function that runs in the background once this process is the leader, together with the controllers that
// were added before Run. Like a reconcile, it can rely on their caches only where those have synced: elsewhere, a lister's Get
// and ListError fail. It must return when its context is canceled, which happens when the shutdown begins or the Lease is lost.
// If it returns an error before that, the Manager shuts down and Run returns the error. After the shutdown, it is not run.
func (m *Manager) AddTask(task func(context.Context) error) {
	m.runAsLeader(func(ctx context.Context) error {
		if !poll(ctx, m.initialControllersCanStart) || !m.election.IsLeader() {
			return nil
		}
		return task(ctx)
	})
}

func (m *Manager) initialControllersCanStart() bool {
	return !slices.ContainsFunc(m.controllers.list(), func(c *managed) bool { return c.isInitial && !c.canStart() })
}

// runAsLeader calls f in the background once this process is the leader, with a context that ends when the shutdown begins.
// Run waits for it, and returns an error that it has returned before the shutdown.
func (m *Manager) runAsLeader(f func(context.Context) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopping.Err() != nil {
		return
	}
	m.running.Go(func() {
		select {
		case <-m.stopping.Done():
		case <-m.leading:
			if err := f(klog.NewContext(m.stopping, m.logger)); err != nil && m.stopping.Err() == nil {
				m.fail(err)
			}
		}
	})
}
