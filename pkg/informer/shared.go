package informer

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/listers"
	"k8s.io/client-go/tools/cache"
)

// Shared is the informers of one resource, one for each namespace, as one scope sees them. It is safe for concurrent use.
type Shared[T Type] struct {
	scope   *Scope
	options Options
	use     *use
	indexer scopedIndexer
}

// GetIndexer returns one indexer for all namespaces, for a generated lister. See [Informer.GetIndexer]. Once the scope has
// ended, Get and ByIndex fail, and List is empty. Indexes that are added to it belong to the scope.
func (s *Shared[T]) GetIndexer() cache.Indexer { return s.indexer }

// Get is the Get of a lister, for types that have no generated one. The result must not be modified.
func (s *Shared[T]) Get(key cache.ObjectName) (T, error) {
	return s.lister(key.Namespace).Get(key.Name)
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
	objects, err := s.lister(namespace).List(selector)
	if err := cmp.Or(s.use.unusable(), err); err != nil { // the scope may have ended meanwhile
		return nil, err
	}
	return objects, nil
}

func (s *Shared[T]) lister(namespace string) listers.ResourceIndexer[T] {
	return listers.NewNamespaced(listers.New[T](s.indexer, s.Resource().GroupResource()), namespace)
}

// ListError is [Informer.ListError] for the informers of all namespaces together. It also fails once the scope has ended.
func (s *Shared[T]) ListError(namespace string, selector labels.Selector) error {
	if err := s.use.unusable(); err != nil {
		return err
	}
	return s.indexer.listError(namespace, selector)
}

// AddTypedIndexers adds indexes that only this scope sees, until it ends. If it already has one of that name, [Scope.Err]
// says so.
func (s *Shared[T]) AddTypedIndexers(indexers cache.TypedIndexers[T]) {
	if err := s.indexer.AddIndexers(cache.TypedIndexersToIndexers(indexers)); err != nil {
		s.use.recordError(fmt.Errorf("add index for %v: %w", s, err))
	}
}

// AddEventHandler adds a handler until the scope ends. It first receives the objects that are cached already, and may be
// called for several namespaces concurrently. It always receives a T, but that of an undecodable object has only metadata. So
// let it enqueue a key, and read the object from a lister.
func (s *Shared[T]) AddEventHandler(handler cache.ResourceEventHandler) {
	s.use.addHandler(handler)
}

// CRDNotInstalled reports whether the resource is Optional and not served.
func (s *Shared[T]) CRDNotInstalled() bool {
	return slices.ContainsFunc(s.use.group.informers, (*Informer).CRDNotInstalled)
}

// Scope returns the scope from which the informers were requested.
func (s *Shared[T]) Scope() *Scope { return s.scope }

// Options returns the options as they were requested.
func (s *Shared[T]) Options() Options { return s.options }

// Informers returns the informer of each namespace. What you add to them directly is not removed with the scope.
func (s *Shared[T]) Informers() []*Informer { return slices.Clone(s.use.group.informers) }

// Resource returns the resource that is cached.
func (s *Shared[T]) Resource() schema.GroupVersionResource {
	return s.use.group.request.resource
}

// String returns the resource as kubectl names it, such as deployments.apps.
func (s *Shared[T]) String() string { return s.Resource().GroupResource().String() }
