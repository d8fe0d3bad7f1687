package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
)

var errStopped = errors.New("the manager has stopped")

// lifetime tracks whether a controller or a cluster is running, stopping or stopped.
type lifetime struct {
	name    string
	ctx     context.Context // canceled when it is to stop
	stopped chan struct{}   // closed when it has stopped, and its name is free again
}

func newLifetime(ctx context.Context, name string) *lifetime {
	return &lifetime{name: name, ctx: ctx, stopped: make(chan struct{})}
}

func (l *lifetime) isStopping() bool { return l.ctx.Err() != nil }

// registry has the controllers or the clusters of a Manager. It gives each name to one of them at a time, so that a replacement
// never overlaps with its predecessor. It is safe for concurrent use.
type registry[T any] struct {
	mu      sync.Mutex
	members []member[T] // in the order in which they were added
}

type member[T any] struct {
	*lifetime
	value T
}

// add adds value under the name of l. If the holder of that name is stopping, it waits for that. It fails if the holder is
// running, if l is itself stopping, or once shutdown is canceled.
func (r *registry[T]) add(shutdown context.Context, l *lifetime, value T) error {
	for {
		if shutdown.Err() != nil {
			return errStopped
		}
		if err := l.ctx.Err(); err != nil {
			return err
		}
		holder := r.addIfFree(l, value)
		if holder == l {
			return nil
		}
		if !holder.isStopping() {
			return errors.New("that name is in use: choose another, or cancel the context of the one that has it")
		}
		select {
		case <-holder.stopped:
		case <-l.ctx.Done():
		case <-shutdown.Done(): // the holder may be waiting for the caller
		}
	}
}

// addIfFree returns who holds the name of l afterwards.
func (r *registry[T]) addIfFree(l *lifetime, value T) *lifetime {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.members {
		if m.name == l.name {
			return m.lifetime
		}
	}
	r.members = append(r.members, member[T]{l, value})
	return l
}

// remove frees the name of l, and marks l as stopped.
func (r *registry[T]) remove(l *lifetime) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members = slices.DeleteFunc(r.members, func(m member[T]) bool { return m.lifetime == l })
	close(l.stopped)
}

func (r *registry[T]) list() (values []T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.members {
		values = append(values, m.value)
	}
	return values
}
