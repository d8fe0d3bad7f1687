package assume

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
)

// The backoff of UncertainKeys.Run. There is one request at a time, so it can be short.
const (
	baseReadDelay = 100 * time.Millisecond
	maxReadDelay  = 5 * time.Second
)

// UncertainKeys has the keys whose latest write may or may not have been applied. Nothing can be assumed about such a key
// until a read from the API server has resolved it. It is safe for concurrent use.
type UncertainKeys struct {
	keys  sync.Map // the channel of the latest Add, by key
	queue workqueue.TypedInterface[string]
}

// NewUncertainKeys returns an empty set.
func NewUncertainKeys() *UncertainKeys {
	return &UncertainKeys{queue: workqueue.NewTyped[string]()}
}

// Add adds a key until a read that starts after this call has succeeded. The channel is closed then, unless the key
// has been added again.
func (u *UncertainKeys) Add(key string) <-chan struct{} {
	resolved := make(chan struct{})
	u.keys.Store(key, resolved)
	u.queue.Add(key)
	return resolved
}

// Has reports whether a key is uncertain.
func (u *UncertainKeys) Has(key string) bool {
	_, found := u.keys.Load(key)
	return found
}

// Run calls read for each key until it succeeds, one key at a time, and returns when ctx is canceled.
func (u *UncertainKeys) Run(ctx context.Context, read func(context.Context, string) error) {
	context.AfterFunc(ctx, u.queue.ShutDown)
	delay := baseReadDelay
	for ctx.Err() == nil {
		if err := u.readNext(ctx, read); err == nil {
			delay = baseReadDelay
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(delay):
			delay = min(2*delay, maxReadDelay)
		}
	}
}

func (u *UncertainKeys) readNext(ctx context.Context, read func(context.Context, string) error) error {
	key, shutdown := u.queue.Get()
	if shutdown {
		return nil
	}
	defer u.queue.Done(key)
	resolved, found := u.keys.Load(key)
	if !found {
		return nil
	}
	if err := read(ctx, key); err != nil {
		u.queue.Add(key) // behind the others, in case only this one fails
		return err
	}
	if u.keys.CompareAndDelete(key, resolved) { // or else it was added again during the read, and needs another
		close(resolved.(chan struct{}))
	}
	return nil
}
