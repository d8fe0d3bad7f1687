package informer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Scope is a lifetime for informers, event handlers and indexes. When its context is canceled, its handlers and indexes are
// removed, its listers return errors, and each informer that no other scope uses stops and frees its cache and connections.
//
// A controller has one scope. For what it needs only for a while, it creates another:
//
//	ctx, stop := context.WithCancel(scope.Context()) // not from the context of a reconcile, which ends with that
//	pods := informer.Namespaced[*corev1.Pod](scope.Factory().NewScope(ctx), podResource, informer.Options{Namespace: name})
type Scope struct {
	factory *Factory
	*scopeState
}

// scopeState is what a Scope shares with the results of its method In.
type scopeState struct {
	ctx context.Context

	mu   sync.Mutex
	uses []*use // in the order of the requests
}

// NewScope returns a Scope that lives until ctx is canceled.
func (f *Factory) NewScope(ctx context.Context) *Scope {
	return &Scope{factory: f, scopeState: &scopeState{ctx: ctx}}
}

// In returns a view of the scope that passes its requests to another Factory, such as that of another cluster. Both have the
// same lifetime, Informers and Err.
func (s *Scope) In(other *Factory) *Scope { return &Scope{factory: other, scopeState: s.scopeState} }

// Context returns the context that was passed to NewScope. The scope ends when it is canceled.
func (s *Scope) Context() context.Context { return s.ctx }

// Factory returns the Factory that gets the scope's requests.
func (s *Scope) Factory() *Factory { return s.factory }

// Informers returns each informer that was requested, once, in the order of the requests.
func (s *Scope) Informers() (informers []*Informer) {
	for _, u := range s.listUses() {
		informers = append(informers, u.group.informers...)
	}
	return informers
}

// InformersFor returns the informers of the first request for a resource, or nil if there was none. A unit test fills their
// indexers.
func (s *Scope) InformersFor(resource schema.GroupVersionResource) []*Informer {
	for _, u := range s.listUses() {
		if u.group.request.resource == resource {
			return slices.Clone(u.group.informers)
		}
	}
	return nil
}

// Err returns the errors of all invalid requests, such as one with an invalid selector, and of indexes whose name was taken.
// The informers of an invalid request never start, and their listers return the same error.
func (s *Scope) Err() error {
	var errs []error
	for _, u := range s.listUses() {
		errs = append(errs, u.err())
	}
	return errors.Join(errs...)
}

// HandlersHaveSynced reports whether the event handlers have received the objects of those informers that have synced. Wait
// for that before you start workers, so that the queue can order all keys of the initial list.
func (s *Scope) HandlersHaveSynced() bool {
	for _, u := range s.listUses() {
		if !u.handlersHaveSynced() {
			return false
		}
	}
	return true
}

func (s *scopeState) addUse(u *use) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uses = append(s.uses, u)
}

func (s *scopeState) listUses() []*use {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.uses)
}

// Namespaced returns the informers of a namespaced resource, for o.Namespace or else for the namespaces of the Factory. If the
// Factory has started, they start too. Namespaced does not wait for them: until they have synced, a lister's Get and
// [Shared.ListError] fail. Before the Factory starts, listers return what a unit test has put into the cache.
//
// Requests with the same type, resource and options share their informers, so a reconcile may repeat one. A request with a
// Transform is the exception: each gets informers of its own. [Scope.Err] returns the error of an invalid request.
func Namespaced[T Type](s *Scope, resource schema.GroupVersionResource, o Options) *Shared[T] {
	if o.Namespace != "" {
		return newShared[T](s, resource, o, []string{o.Namespace})
	}
	return newShared[T](s, resource, o, s.factory.options.Namespaces)
}

// ClusterScoped is like Namespaced, for a cluster-scoped resource. For a namespaced one, it watches the whole cluster.
func ClusterScoped[T Type](s *Scope, resource schema.GroupVersionResource, o Options) *Shared[T] {
	return newShared[T](s, resource, o, []string{metav1.NamespaceAll})
}

func newShared[T Type](s *Scope, resource schema.GroupVersionResource, requested Options, namespaces []string) *Shared[T] {
	f, o := s.factory, requested
	o.Namespace = "" // namespaces has it
	o.NotifyUndecodable = true
	o.Monitor = f.Monitor()
	o.IdleTimeout = cmp.Or(o.IdleTimeout, f.options.IdleTimeout)
	if o.Sharded {
		o.LabelSelector = joinSelectors(o.LabelSelector, f.options.ShardLabelSelector)
	}

	u, isNew := f.acquire(s.scopeState, groupRequest{resource: resource, example: *new(T), options: o, namespaces: namespaces})
	if isNew {
		s.addUse(u)
	}
	return &Shared[T]{scope: s, options: requested, use: u, indexer: scopedIndexer{indexer: u.group.informers, use: u}}
}
