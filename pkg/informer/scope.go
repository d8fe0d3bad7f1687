package informer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/listers"
	"k8s.io/client-go/tools/cache"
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

// In returns the same scope, but one that passes its requests to the Factory of another cluster.
func (s *Scope) In(other *Factory) *Scope { return &Scope{factory: other, scopeState: s.scopeState} }

// Context returns the context whose end is that of the scope.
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
		u.factory.mu.Lock()
		errs = append(append(errs, u.group.err), u.errs...)
		u.factory.mu.Unlock()
	}
	return errors.Join(errs...)
}

// HandlersHaveSynced reports whether the event handlers have received the objects of those informers that have synced. Wait
// for that before you start workers, so that the queue can order all keys of the initial list.
func (s *Scope) HandlersHaveSynced() bool {
	isBehind := func(h *handler) bool {
		return h.informer.HasSynced() && (h.registration == nil || !h.registration.HasSynced())
	}
	return !slices.ContainsFunc(s.listUses(), func(u *use) bool {
		u.factory.mu.Lock()
		defer u.factory.mu.Unlock()
		return slices.ContainsFunc(u.handlers, isBehind)
	})
}

func (s *scopeState) listUses() []*use {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.uses)
}

// Namespaced returns the informers of a namespaced resource, for o.Namespace or else for the namespaces of the Factory. If that
// has started, so do they. It does not wait for them: until they have synced, a lister's Get and [Shared.ListError] fail. Before
// the Factory starts, they report what a unit test has put into the cache.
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
	o.Namespace, o.NotifyUndecodable, o.Monitor = "", true, f.Monitor()
	o.IdleTimeout = cmp.Or(o.IdleTimeout, f.options.IdleTimeout)
	if o.Sharded {
		o.LabelSelector = joinSelectors(o.LabelSelector, f.options.ShardLabelSelector)
	}

	u, isNew := f.acquire(s.scopeState, groupRequest{resource: resource, example: *new(T), options: o, namespaces: namespaces})
	if isNew {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.uses = append(s.uses, u)
	}
	return &Shared[T]{scope: s, options: requested, indexer: scopedIndexer{u.group.informers, u}}
}

// Shared is the informers of one resource, one for each namespace, as one scope sees them. It is safe for concurrent use.
type Shared[T Type] struct {
	scope   *Scope
	options Options
	indexer scopedIndexer
}

// GetIndexer returns one indexer for all namespaces, for a generated lister. See [Informer.GetIndexer]. Once the scope has
// ended, Get and ByIndex fail, and List is empty. Indexes that are added to it belong to the scope.
func (s *Shared[T]) GetIndexer() cache.Indexer { return s.indexer }

// Get is the Get of a lister, for types that have no generated one. The result must not be modified.
func (s *Shared[T]) Get(key cache.ObjectName) (T, error) {
	return listers.NewNamespaced(listers.New[T](s.indexer, s.Resource().GroupResource()), key.Namespace).Get(key.Name)
}

// List is the List of a lister, for a namespace or metav1.NamespaceAll. Unlike a generated one it fails as ListError does, so
// the result is complete. The objects must not be modified.
func (s *Shared[T]) List(namespace string, selector labels.Selector) ([]T, error) {
	if err := s.ListError(namespace, selector); err != nil {
		return nil, err
	}
	if selector == nil {
		selector = labels.Everything()
	}
	objects, err := listers.NewNamespaced(listers.New[T](s.indexer, s.Resource().GroupResource()), namespace).List(selector)
	if err := cmp.Or(s.indexer.use.unusable(), err); err != nil { // the scope may have ended meanwhile
		return nil, err
	}
	return objects, nil
}

// ListError is [Informer.ListError] for all namespaces. It also fails once the scope has ended.
func (s *Shared[T]) ListError(namespace string, selector labels.Selector) error {
	if err := s.indexer.use.unusable(); err != nil {
		return err
	}
	return s.indexer.listError(namespace, selector)
}

// AddTypedIndexers adds indexes that only this scope sees, until it ends. If it already has one of that name, [Scope.Err]
// says so.
func (s *Shared[T]) AddTypedIndexers(indexers cache.TypedIndexers[T]) {
	if err := s.indexer.AddIndexers(cache.TypedIndexersToIndexers(indexers)); err != nil {
		u := s.indexer.use
		u.factory.mu.Lock()
		defer u.factory.mu.Unlock()
		u.errs = append(u.errs, fmt.Errorf("add index for %v: %w", s, err))
	}
}

// AddEventHandler adds a handler until the scope ends. It first receives the objects that are cached already, and may be
// called for several namespaces concurrently. It always receives a T, but that of an undecodable object has only metadata. So
// let it enqueue a key, and read the object from a lister.
func (s *Shared[T]) AddEventHandler(handler cache.ResourceEventHandler) {
	u := s.indexer.use
	u.factory.mu.Lock()
	defer u.factory.mu.Unlock()
	u.addHandler(handler)
}

// CRDNotInstalled reports whether the resource is Optional and not served.
func (s *Shared[T]) CRDNotInstalled() bool {
	return slices.ContainsFunc(s.indexer.indexer, (*Informer).CRDNotInstalled)
}

// Scope returns the scope from which the informers were requested.
func (s *Shared[T]) Scope() *Scope { return s.scope }

// Options returns the options as they were requested.
func (s *Shared[T]) Options() Options { return s.options }

// Informers returns the informer of each namespace. What you add to them directly is not removed with the scope.
func (s *Shared[T]) Informers() []*Informer { return slices.Clone(s.indexer.indexer) }

// Resource returns the resource that is cached.
func (s *Shared[T]) Resource() schema.GroupVersionResource {
	return s.indexer.use.group.request.resource
}

// String returns the resource as kubectl names it, such as deployments.apps.
func (s *Shared[T]) String() string { return s.Resource().GroupResource().String() }
