package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
)

var errStopped = errors.New("the manager has stopped")

// registration tracks whether a controller or a cluster is running, stopping or stopped.
type registration struct {
	name    string
	ctx     context.Context // canceled when it is to stop
	stopped chan struct{}   // closed when it has stopped, and its name is free again
}

func newRegistration(ctx context.Context, name string) *registration {
	return &registration{name: name, ctx: ctx, stopped: make(chan struct{})}
}

func (reg *registration) isStopping() bool { return reg.ctx.Err() != nil }

// registry has the controllers or the clusters of a Manager. It gives each name to one of them at a time, so that a replacement
// never overlaps with its predecessor. It is safe for concurrent use.
type registry[T any] struct {
	mu      sync.Mutex
	entries []registryEntry[T] // in the order in which they were added
}

type registryEntry[T any] struct {
	*registration
	value T
}

// add adds value under the name of reg. If the holder of that name is stopping, it waits for that. It fails if the holder is
// running, if reg is itself stopping, or once shutdown is canceled.
func (r *registry[T]) add(shutdown context.Context, reg *registration, value T) error {
	for {
		if shutdown.Err() != nil {
			return errStopped
		}
		if err := reg.ctx.Err(); err != nil {
			return err
		}
		holder := r.addIfFree(reg, value)
		if holder == reg {
			return nil
		}
		if !holder.isStopping() {
			return errors.New("that name is in use: choose another, or cancel the context of the one that has it")
		}
		select {
		case <-holder.stopped:
		case <-reg.ctx.Done():
		case <-shutdown.Done(): // the holder may be waiting for the caller
		}
	}
}

// addIfFree returns who holds the name of reg afterwards.
func (r *registry[T]) addIfFree(reg *registration, value T) *registration {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		if e.name == reg.name {
			return e.registration
		}
	}
	r.entries = append(r.entries, registryEntry[T]{reg, value})
	return reg
}

// remove frees the name of reg, and marks reg as stopped.
func (r *registry[T]) remove(reg *registration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = slices.DeleteFunc(r.entries, func(e registryEntry[T]) bool { return e.registration == reg })
	close(reg.stopped)
}

func (r *registry[T]) list() (values []T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		values = append(values, e.value)
	}
	return values
}
