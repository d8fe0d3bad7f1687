package informer

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/apiserver"
)

// ListerWatcher is a cache.ListerWatcher for client-go's own informers and Reflectors. It skips
// undecodable objects, and reopens a watch that stays open but delivers nothing. Every object that
// it delivers has the type that was passed to [NewListerWatcher].
//
// An undecodable object is logged, and affects the store as follows:
//
//   - If an earlier version of the object was decoded, the store keeps that last good version, also
//     after a relist. Event handlers receive a delete only when the object is deleted.
//   - Otherwise the store does not contain the object, and event handlers are not called. A lister
//     returns NotFound, so call [ListerWatcher.Exists] before you treat an object as deleted.
//
// Create one ListerWatcher for each informer or Reflector, because each list or watch ends the
// previous request. Exists and Undecodable are safe for concurrent use.
//
// Prefer Options.Transform to a transform on client-go's informer. The ListerWatcher keeps a
// pointer to each object that it has delivered, so a transform that returns a smaller copy saves no
// memory. A transform that modifies the object must be idempotent, and must not write to the
// namespace, name or UID.
//
// docs/by-hand.md shows a complete controller, and lists what an [Informer] adds.
type ListerWatcher struct {
	source  *listWatch
	cluster string
}

// NewListerWatcher returns a ListerWatcher for objects of type T. It sends no request.
//
// The options that apply are Cluster, Namespace, LabelSelector, FieldSelector, ShardSelector,
// Transform and IdleTimeout. NewListerWatcher returns an error if any other option is set. It also
// returns the errors of [New].
func NewListerWatcher[T Type](config *rest.Config, resource schema.GroupVersionResource, o Options) (*ListerWatcher, error) {
	if err := o.validateForListerWatcher(); err != nil {
		return nil, fmt.Errorf("ListerWatcher for %v: %w", resource.GroupResource(), err)
	}
	o = o.withDefaults()
	connection, err := connect(config, resource, o)
	if err != nil {
		return nil, err
	}
	source := newListWatch(connection, *new(T), resource, o)
	source.skipUndecodable = true
	return &ListerWatcher{source: source, cluster: o.Cluster}, nil
}

// validateForListerWatcher returns an error if o sets an option that needs an Informer.
func (o Options) validateForListerWatcher() error {
	const useNew = "leave it unset, or use informer.New"
	for _, option := range []struct {
		name   string
		isSet  bool
		advice string
	}{
		{"Indexers", len(o.Indexers) > 0, "pass the indexers to client-go's informer"},
		{"ResyncPeriod", o.ResyncPeriod != 0, "pass the period to client-go's informer"},
		{"InformerName", o.InformerName != nil, "pass the name to client-go's informer"},
		{"Optional", o.Optional, useNew},
		{"NotifyUndecodable", o.NotifyUndecodable, useNew},
		{"Monitor", o.Monitor != nil, useNew},
		{"ConsistencyCheckInterval", o.ConsistencyCheckInterval != 0, useNew},
	} {
		if option.isSet {
			return fmt.Errorf("the option %s has no effect here: %s", option.name, option.advice)
		}
	}
	return nil
}

// Undecodable returns the error for each object whose latest version cannot be decoded. Each call
// returns a new map, but the caller must not modify the errors.
func (lw *ListerWatcher) Undecodable() map[cache.ObjectName]*UndecodableError {
	_, undecodable := lw.source.delivered.summarize()
	return undecodable
}

// Exists reports whether an object exists according to the lists and watches so far, even if the
// object is undecodable. It sends no request. Call it after a lister has returned NotFound.
//
// Checking [ListerWatcher.Undecodable] is not enough for that purpose. A repaired object stops
// being undecodable a moment before it reaches the store.
func (lw *ListerWatcher) Exists(key cache.ObjectName) bool {
	return lw.source.delivered.get(key) != nil
}

// ListWithContext returns all current objects, whatever resourceVersion and limit o asks for. Read
// the result with meta.ExtractList, as a Reflector does.
//
// It returns an error if o has a selector, or if the API server responds with 400, 401, 403 or 404.
// It retries all other failures until ctx is canceled.
func (lw *ListerWatcher) ListWithContext(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if err := validateListOptions(o); err != nil {
		return nil, err
	}
	ctx, stopRetrying := context.WithCancel(lw.withLogger(ctx))
	defer stopRetrying()
	return lw.source.list(lw.source.tracker.StartList(ctx), func(_ context.Context, err error) {
		if apiserver.IsInvalidOrDenied(err) {
			stopRetrying()
		}
	})
}

// WatchWithContext opens a watch for the changes after o.ResourceVersion. It returns an error if o
// has a selector or asks for initial events. After two failed watches in a row, it returns a
// ResourceExpired error, which makes a Reflector relist.
func (lw *ListerWatcher) WatchWithContext(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	if err := validateListOptions(o); err != nil {
		return nil, err
	}
	return lw.source.WatchWithContext(lw.withLogger(ctx), o)
}

// List is like [ListerWatcher.ListWithContext], but cannot be canceled.
func (lw *ListerWatcher) List(o metav1.ListOptions) (runtime.Object, error) {
	return lw.ListWithContext(context.Background(), o)
}

// Watch is like [ListerWatcher.WatchWithContext], but takes no context.
func (lw *ListerWatcher) Watch(o metav1.ListOptions) (watch.Interface, error) {
	return lw.WatchWithContext(context.Background(), o)
}

func (lw *ListerWatcher) withLogger(ctx context.Context) context.Context {
	return klog.NewContext(ctx, lw.source.logger(ctx, lw.cluster))
}

// validateListOptions rejects the requests that a ListerWatcher cannot serve.
func validateListOptions(o metav1.ListOptions) error {
	if o.LabelSelector != "" || o.FieldSelector != "" || o.ShardSelector != "" {
		return errors.New("a selector in ListOptions is not supported: pass the selector to NewListerWatcher")
	}
	// Initial events would lack the last good versions. A Reflector lists after this error.
	if ptr.Deref(o.SendInitialEvents, false) {
		return errors.New("SendInitialEvents is not supported: list first, and then watch")
	}
	return nil
}
