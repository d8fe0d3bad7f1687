// Package testmode records that a unit test fills the caches of a shared.Factory, instead of
// starting it. A test says so in one of two ways:
//
//   - It passes the zero rest.Config to shared.NewFactory, as package controllertest does.
//   - It writes to the indexer of an informer that has not started.
//
// No other code concludes that it runs in a test. An informer that has started is never in test
// mode. The packages informer and shared take part through methods of their unexported indexers, so
// they export nothing for this purpose.
package testmode

import (
	"context"
	"sync/atomic"

	"k8s.io/client-go/tools/cache"
)

// Switch records whether a test has said that it fills the caches of one Factory. The zero value
// is off. It is safe for concurrent use.
type Switch struct {
	isOn   atomic.Bool
	parent atomic.Pointer[Switch]
}

// TurnOn turns s on permanently. It does nothing if s is nil.
func (s *Switch) TurnOn() {
	if s != nil {
		s.isOn.Store(true)
	}
}

// Follow makes s count as on whenever parent has been turned on.
func (s *Switch) Follow(parent *Switch) { s.parent.Store(parent) }

// IsOn reports whether s or the Switch that it follows has been turned on.
func (s *Switch) IsOn() bool {
	parent := s.parent.Load()
	return s.isOn.Load() || (parent != nil && parent.isOn.Load())
}

// Connect makes a write to indexer turn s on. indexer must belong to a new informer.Informer.
func (s *Switch) Connect(indexer cache.Indexer) {
	indexer.(interface{ SetTestSwitch(*Switch) }).SetTestSwitch(s)
}

// Indexer is implemented by the indexer of a shared.Informer.
type Indexer interface {
	// IsInTestMode reports whether the Switch of the Factory is on, and the informers have not
	// started.
	IsInTestMode() bool
	// AsCached returns o as the informer would cache it, or nil if it cannot cache o.
	AsCached(o any) any
	// Target returns the cluster and the resource of the cached objects.
	Target() Target
}

// IsOn reports whether a test fills indexer, which must belong to a shared.Informer.
func IsOn(indexer cache.Indexer) bool { return indexer.(Indexer).IsInTestMode() }

// Selects reports whether o matches the label selector and the shard selector of indexer, which
// must belong to an informer.Informer.
func Selects(indexer cache.Indexer, o any) bool {
	return indexer.(interface{ Selects(any) bool }).Selects(o)
}

// ReadFunc stands in for a read from the API server. It stores the current version of the object
// with the given key in the informer's cache.
type ReadFunc func(informer cache.SharedIndexInformer, key cache.ObjectName) error

type contextKey struct{}

// NewContext returns a context that carries read. If an informer has not started, its Refresh
// calls read.
func NewContext(ctx context.Context, read ReadFunc) context.Context {
	return context.WithValue(ctx, contextKey{}, read)
}

// FromContext returns the ReadFunc that ctx carries, or nil.
func FromContext(ctx context.Context) ReadFunc {
	read, _ := ctx.Value(contextKey{}).(ReadFunc)
	return read
}
