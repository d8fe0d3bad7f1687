package informer

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/apiserver"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/assume"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/staleness"
)

// New returns an Informer for objects of type T, with an index by namespace. It sends no request before it runs, and fails
// only if config, the label selector or the shard selector is invalid, or a duration is negative.
func New[T Type](config *rest.Config, resource schema.GroupVersionResource, o Options) (*Informer, error) {
	return NewFor(config, *new(T), resource, o)
}

// NewFor is New for objects of the type of example, which may be a nil pointer. If that is a *metav1.PartialObjectMetadata with
// a kind, the cached objects get that kind.
func NewFor(config *rest.Config, example Object, resource schema.GroupVersionResource, o Options) (*Informer, error) {
	informers, err := NewForNamespaces(config, example, resource, []string{o.Namespace}, o)
	if err != nil {
		return nil, err
	}
	return informers[0], nil
}

// NewForNamespaces is NewFor for each of several different namespaces, which take the place of o.Namespace. Up to 50 of the
// informers share a connection, which closes for good once none of them runs. So run all of them with the same context.
func NewForNamespaces(config *rest.Config, example Object, resource schema.GroupVersionResource, namespaces []string,
	o Options) (informers []*Informer, _ error) {
	o, config = o.withDefaults(), rest.CopyConfig(config)
	namespaces = slices.Sorted(slices.Values(namespaces))
	for sameConnection := range slices.Chunk(namespaces, apiserver.MaxClients) {
		connection, err := connect(config, resource, o)
		if err != nil {
			return nil, err
		}
		for _, o.Namespace = range sameConnection {
			i := newInformer(newListWatch(connection, example, resource, o), config, o)
			i.namespaces = namespaces
			informers = append(informers, i)
		}
	}
	return informers, nil
}

// NewListerWatcher returns the ListerWatcher of an Informer, for one Reflector of your own. Each item is a T, or an
// *UndecodableError in its place, so pass nil as the Reflector's expected type and check the type of what the store
// returns. Silent watches are reopened, but there are no consistency checks, and no probes for an API server that has
// lost etcd, and it is not in a Monitor. It fails as New does.
func NewListerWatcher[T Type](config *rest.Config, resource schema.GroupVersionResource, o Options) (cache.ListerWatcher, error) {
	o = o.withDefaults()
	connection, err := connect(config, resource, o)
	if err != nil {
		return nil, err
	}
	return withoutWatchList{toListWatch(newListWatch(connection, *new(T), resource, o))}, nil
}

// connect is the only step of a constructor that can fail.
func connect(config *rest.Config, resource schema.GroupVersionResource, o Options) (*apiserver.Connection, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("informer for %v: %w", resource.GroupResource(), err)
	}
	connection, err := apiserver.Connect(config, resource.GroupVersion())
	if err != nil {
		return nil, fmt.Errorf("informer for %v: %w", resource.GroupResource(), err)
	}
	return connection, nil
}

// newListWatch stacks the layers below the Reflector. o is valid, and has its defaults.
func newListWatch(connection *apiserver.Connection, example Object, resource schema.GroupVersionResource, o Options) *listWatch {
	d := &decoder{objectType: reflect.TypeOf(example).Elem(), shard: o.ShardSelector, transformInPlace: o.Transform}
	if metadata, _ := example.(*metav1.PartialObjectMetadata); metadata != nil {
		d.kind = metadata.GroupVersionKind()
	}
	return &listWatch{
		resource: resource,
		client: apiserver.Client{
			Connection:    connection,
			Resource:      resource.Resource,
			Namespace:     o.Namespace,
			LabelSelector: o.LabelSelector,
			FieldSelector: o.FieldSelector,
			ShardSelector: o.ShardSelector.String(),
			Protobuf:      d.supportsProtobuf(),
			MetadataOnly:  d.objectType == metadataType,
		},
		decoder:     d,
		tracker:     staleness.NewTracker(o.Optional),
		idleTimeout: func() time.Duration { return o.idleTimeout(connection.Host) },
	}
}

// newInformer stacks the layers from the Reflector up.
func newInformer(source *listWatch, config *rest.Config, o Options) *Informer {
	i := &Informer{source: source, cluster: o.Cluster, unsettled: assume.NewUnsettled(), toHandlerObject: lastGood}
	i.selector, _ = labels.Parse(o.LabelSelector) // it is valid
	if o.NotifyUndecodable {
		i.toHandlerObject = source.decoder.metadataIfUndecodable
	}
	i.onStart = func(ctx context.Context) { o.Monitor.add(ctx, i, config) }

	indexers := i.callbacks.guardIndexes(o.Indexers)
	indexers[cache.NamespaceIndex], indexers[undecodableIndex] = cache.MetaNamespaceIndexFunc, indexUndecodable
	// client-go wants the ListerWatcher before it creates the store, but the layers need the store. So top is filled in below.
	top := &withoutWatchList{}
	// Without an example object, the Reflector accepts objects of any type, and so an UndecodableError.
	i.sharedIndexInformer = cache.NewSharedIndexInformerWithOptions(top, nil, cache.SharedIndexInformerOptions{
		ObjectDescription: i.describe(),
		ResyncPeriod:      o.ResyncPeriod,
		Indexers:          indexers,
	})
	i.store = i.sharedIndexInformer.GetIndexer()
	i.assumed = assume.New(i.store)
	top.ListWatch = toListWatch(i.assumed.Wrap(source))

	examined := staleness.Cache{
		Store:        i.store,
		Delivered:    func() staleness.Versions { return staleness.VersionsOf(source.delivered.list()) },
		HasSynced:    i.HasSynced,
		HasAllWrites: i.assumed.IsEmpty,
	}
	i.checker = staleness.NewChecker(examined, source.tracker, source.listIdentities, o.ConsistencyCheckInterval)
	return i
}
