package manager

import (
	"context"
	"fmt"
	"sync"
)

// lifetime is that of a controller or a cluster. It is running, then stopping, and then stopped.
type lifetime struct {
	name    string
	ctx     context.Context // canceled when it is to stop
	stopped chan struct{}   // closed when it has stopped, and its name is free again
}

func newLifetime(ctx context.Context, name string) *lifetime {
	return &lifetime{name: name, ctx: ctx, stopped: make(chan struct{})}
}

func (l *lifetime) isStopping() bool { return l.ctx.Err() != nil }

// names gives each name to one lifetime at a time, so that a replacement never overlaps with its predecessor.
type names struct {
	kind string // "controller" or "cluster", for errors

	mu      sync.Mutex
	holders map[string]*lifetime
}

func newNames(kind string) *names { return &names{kind: kind, holders: map[string]*lifetime{}} }

// reserve gives l its name. If the holder of that name is stopping, it waits for that. It fails if the holder is running, if l
// is itself stopping, or once shutdown is canceled.
func (n *names) reserve(shutdown context.Context, l *lifetime) error {
	for {
		if shutdown.Err() != nil {
			return errStopped
		}
		if err := l.ctx.Err(); err != nil {
			return err
		}
		holder := n.reserveIfFree(l)
		if holder == l {
			return nil
		}
		if !holder.isStopping() {
			return fmt.Errorf("that name is in use: choose another, or cancel the context of the other %s", n.kind)
		}
		select {
		case <-holder.stopped:
		case <-l.ctx.Done():
		case <-shutdown.Done(): // the holder may be waiting for the caller
		}
	}
}

// reserveIfFree returns who holds the name of l afterwards.
func (n *names) reserveIfFree(l *lifetime) *lifetime {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.holders[l.name] == nil {
		n.holders[l.name] = l
	}
	return n.holders[l.name]
}

// release frees the name that l has reserved, and marks l as stopped.
func (n *names) release(l *lifetime) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.holders, l.name)
	close(l.stopped)
}
