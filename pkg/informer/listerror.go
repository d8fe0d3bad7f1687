package informer

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"
)

// ListError returns nil if a lister's List is complete for a namespace, which may be metav1.NamespaceAll, and a selector,
// which may be nil. Call it before you compute one result from a whole list, such as the configuration of a proxy, and return
// its error instead of dropping an object from that result. Call it before List, not after: the object could be fixed in between.
//
// A list is incomplete if the namespace is not watched, if the cache has a SyncError, or if it omits an undecodable object,
// whose *UndecodableError is then wrapped. An object of which List has the last good version is not omitted. It does not cover
// an index whose function has failed for an object, nor an informer that has not started, whose cache a unit test has filled.
func (i *Informer) ListError(namespace string, selector labels.Selector) error {
	return indexer{i}.listError(namespace, selector)
}

func (x indexer) listError(namespace string, selector labels.Selector) error {
	isWatched := false
	for _, i := range x {
		if namespace != metav1.NamespaceAll && !i.watches(namespace) {
			continue
		}
		isWatched = true
		if err := i.SyncError(); err != nil && i.started.Load() {
			return i.notSynced(err)
		}
		if u := i.firstOmitted(namespace, selector); u != nil {
			return fmt.Errorf("the list of %v lacks %v, which is undecodable: %w", i.spec, cache.MetaObjectToName(u), u)
		}
	}
	if !isWatched {
		return fmt.Errorf("list %v: namespace %q is not watched", x[0], namespace)
	}
	return nil
}

// firstOmitted returns an object that List omits, or nil. It is the first by key, so that each retry gets the same error.
func (i *Informer) firstOmitted(namespace string, selector labels.Selector) (first *UndecodableError) {
	items, _ := i.assumed.List(listUndecodable) // which cannot fail
	for _, item := range items {
		u := item.(*UndecodableError)
		inNamespace := namespace == metav1.NamespaceAll || namespace == u.Namespace
		isSelected := selector == nil || selector.Matches(labels.Set(u.Labels))
		if !inNamespace || !isSelected || u.lastGood != nil {
			continue
		}
		if first == nil || cache.MetaObjectToName(u).String() < cache.MetaObjectToName(first).String() {
			first = u
		}
	}
	return first
}
