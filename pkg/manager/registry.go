package manager

import (
	"context"
	"errors"
	"slices"
	"sync"
)

var errStopped = errors.New("the manager has stopped")

// registration holds the name of a controller or a cluster that was added to a Manager. It also
// tracks whether that controller or cluster is running, stopping or stopped.
type registration struct {
	name    string
	ctx     context.Context // canceled to stop the controller or cluster
	stopped chan struct{}   // closed after it has stopped and its name is free again
}

func newRegistration(ctx context.Context, name string) *registration {
	return &registration{name: name, ctx: ctx, stopped: make(chan struct{})}
}

func (reg *registration) isStopping() bool { return reg.ctx.Err() != nil }

// registry holds the controllers or the clusters of a Manager by name. A name stays in use until
// its controller or cluster has fully stopped, so that a replacement never runs at the same time as
// its predecessor. A registry is safe for concurrent use.
type registry[T any] struct {
	mu      sync.Mutex
	entries []registryEntry[T] // in the order in which they were added
}

type registryEntry[T any] struct {
	*registration
	value T
}

// add adds value to the registry under the name reg.name. If an entry with that name is stopping,
// add waits until that entry is removed. It returns an error if an entry with that name is still
// running, or if reg.ctx or shutdown is canceled.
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
			return errors.New("name is already in use: choose a different name, or first cancel the context that was passed with this name")
		}
		select {
		case <-holder.stopped:
		case <-reg.ctx.Done():
		case <-shutdown.Done():
			// Stop waiting, because the holder of the name might itself be waiting for the caller.
		}
	}
}

// addIfFree adds value and returns reg if the name reg.name is not in use. Otherwise it adds
// nothing, and returns the registration that already uses the name.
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

// remove removes the entry for reg, so that its name can be used again. It also closes reg.stopped.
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
