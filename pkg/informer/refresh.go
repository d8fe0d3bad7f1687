package informer

import (
	"context"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// Refresh reads an object that came from one of f's listers from the API server again, and returns it. That lister catches
// up too. Use it before a step that is harmful if the cache is behind. It sends one list request.
//
// The error is NotFound if the object has been deleted or has left the informer's selectors, and an *UndecodableError if
// it fails to decode now. If the object is not in the cache of a running informer of f, Refresh returns it as it is.
func (f *Factory) Refresh(ctx context.Context, o metav1.Object) (metav1.Object, error) {
	for _, i := range f.Informers() {
		if i.isSourceOf(o) {
			return i.refresh(ctx, o)
		}
	}
	return o, nil
}

func (i *Informer) refresh(ctx context.Context, o metav1.Object) (metav1.Object, error) {
	live, err := i.readLive(ctx, cache.MetaObjectToName(o))
	if err != nil {
		return nil, fmt.Errorf("refresh %v %s: %w", i, o.GetName(), err)
	}
	if live == nil || live.GetUID() != o.GetUID() {
		return nil, apierrors.NewNotFound(i.Resource().GroupResource(), o.GetName())
	}
	if undecodable, ok := live.(*UndecodableError); ok {
		return nil, undecodable
	}
	return live, nil
}

// isSourceOf reports whether the informer runs, and has a version of o in the same Go type.
func (i *Informer) isSourceOf(o metav1.Object) bool {
	cached := i.assumed.Get(cache.MetaObjectToName(o).String())
	if cached == nil || cached.GetUID() != o.GetUID() || !i.started.Load() {
		return false
	}
	return reflect.TypeOf(o) == reflect.TypeOf(cached) || reflect.TypeOf(o) == reflect.TypeOf(lastGood(cached))
}

// readLive returns what the API server has for a key now, or nil, and passes that on to listers.
func (i *Informer) readLive(ctx context.Context, key cache.ObjectName) (live Object, _ error) {
	version, err := i.spec.client().ListOne(ctx, key, func(raw wire.Raw) {
		if o, ok := i.source.decoder.decodeItem(raw); ok && cache.MetaObjectToName(o) == key {
			live = i.source.decoder.transform(o, raw)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case live == nil:
		i.assumeAbsent(key, version)
	default:
		i.assume(live)
	}
	return live, nil
}

// settleKey is the read for a write whose outcome is unknown.
func (i *Informer) settleKey(ctx context.Context, key string) error {
	name, err := cache.ParseObjectName(key)
	if err != nil {
		return nil // no object has such a key
	}
	_, err = i.readLive(ctx, name)
	if err == nil || apierrors.IsNotFound(err) { // the latter is a resource that is not served
		return nil
	}
	if ctx.Err() == nil {
		klog.FromContext(ctx).Error(err, "Cannot read an object after a write of unknown outcome", "object", name)
	}
	return err
}

// assume makes listers return o until the store has caught up.
func (i *Informer) assume(o Object) {
	inheritLastGood(o, i.assumed.Get(cache.MetaObjectToName(o).String()))
	i.assumed.Add(o)
}

// assumeAbsent makes listers omit a key until the store has reached a resourceVersion.
func (i *Informer) assumeAbsent(key cache.ObjectName, version string) {
	if i.assumed.Get(key.String()) != nil { // or every write outside the selector would be remembered
		i.assumed.AddAbsent(key.String(), version)
	}
}
