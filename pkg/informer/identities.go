package informer

import (
	"context"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
	"github.com/steadwatch/steadwatch/pkg/internal/wire"
)

// listIdentities lists the metadata of all objects, so that the cache can be compared with the API
// server. It implements staleness.ListFunc. expected is the approximate number of objects.
//
// It keeps only the fields that [Identity] returns, because the remaining
// metadata of an object can be hundreds of kilobytes.
func (s *source) listIdentities(ctx context.Context, expected int) (*internalversion.List, error) {
	return s.listIdentitiesUntil(ctx, expected, s.tracker.MeansNotInstalled)
}

// listIdentitiesUnlessOverloaded is like listIdentities, but gives up after a 429.
func (s *source) listIdentitiesUnlessOverloaded(ctx context.Context, expected int) (*internalversion.List, error) {
	return s.listIdentitiesUntil(ctx, expected, func(err error) bool {
		return s.tracker.MeansNotInstalled(err) || apierrors.IsTooManyRequests(err)
	})
}

// listIdentitiesUntil retries until it gets an error for which isFinal returns true.
func (s *source) listIdentitiesUntil(ctx context.Context, expected int, isFinal func(error) bool) (*internalversion.List, error) {
	client := s.client
	metadata := decoder{objectType: reflect.TypeFor[wire.Identity](), shard: s.decoder.shard}
	client.MetadataOnly = true
	decode := func(raw wire.Raw) runtime.Object {
		o, ok := metadata.decodeItem(raw)
		if !ok {
			return nil
		}
		if cached := s.delivered.get(cache.MetaObjectToName(o)); cached != nil && cached.GetResourceVersion() == o.GetResourceVersion() {
			return cached // needs no additional memory
		}
		return &metav1.PartialObjectMetadata{ObjectMeta: Identity(o)}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.identitiesErr.Store(nil)
	var filter logfilter.Filter
	list, err := client.List(ctx, expected, decode, func(err error) {
		if isFinal(err) {
			cancel()
			return
		}
		s.identitiesErr.Store(&err)
		if ctx.Err() != nil || s.tracker.Snapshot().RequestErr != nil {
			return // The tracker logs an outage that affects the Reflector too.
		}
		if filter.FailureUnlessRoutine(err, apierrors.IsTooManyRequests(err)) {
			klog.FromContext(ctx).Error(err, "Cannot list for the consistency check")
		}
	})
	if failedFor, shouldLog := filter.Success(); shouldLog && err == nil {
		klog.FromContext(ctx).Info("Can list for the consistency check again", "failedFor", failedFor)
	}
	return list, err
}
