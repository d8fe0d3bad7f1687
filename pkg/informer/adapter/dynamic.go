package adapter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic/dynamiclister"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/metadata/metadatalister"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// NewDynamicFactory returns a replacement for client-go's dynamic factory that uses an
// [informer.Informer] for every resource. The options in o apply to all resources, and take the
// place of the namespace, the resync period and the tweakListOptions of client-go's constructor.
//
// NewDynamicFactory returns an error if config or o is invalid, or if o.Fields is set.
func NewDynamicFactory(config *rest.Config, o informer.Options) (*GenericFactory, error) {
	return newGenericFactory(config, &unstructured.Unstructured{}, o, func(i *informer.Informer) cache.GenericLister {
		return dynamiclister.NewRuntimeObjectShim(dynamiclister.New(i.GetIndexer(), i.Resource()))
	})
}

// NewMetadataFactory is like [NewDynamicFactory], but replaces client-go's metadata factory. Its
// informers cache objects of the type *metav1.PartialObjectMetadata.
func NewMetadataFactory(config *rest.Config, o informer.Options) (*GenericFactory, error) {
	return newGenericFactory(config, &metav1.PartialObjectMetadata{}, o, func(i *informer.Informer) cache.GenericLister {
		return metadatalister.NewRuntimeObjectShim(metadatalister.New(i.GetIndexer(), i.Resource()))
	})
}

// GenericFactory implements dynamicinformer.DynamicSharedInformerFactory and
// metadatainformer.SharedInformerFactory of client-go 0.37. It replaces client-go's own
// implementations, which cannot be given another informer. A GenericFactory is safe for concurrent
// use.
//
// client-go 0.38 adds WaitForCacheSyncWithContext to both interfaces. GenericFactory lacks that
// method, because its result type does not exist in 0.37. With 0.38, declare your fields and
// parameters as *GenericFactory, and call WaitForCacheSync.
type GenericFactory struct {
	create    createFunc
	newLister func(*informer.Informer) cache.GenericLister
	running   sync.WaitGroup

	mu         sync.Mutex
	informers  map[schema.GroupVersionResource]*genericInformer
	isShutDown bool
}

func newGenericFactory(config *rest.Config, example informer.Object, o informer.Options,
	newLister func(*informer.Informer) cache.GenericLister) (*GenericFactory, error) {
	if len(o.Fields) > 0 {
		return nil, errors.New("informer factory: Fields works only for the Go types of k8s.io/api: use a Transform instead")
	}
	create, err := newCreateFunc(config, example, o)
	if err != nil {
		return nil, fmt.Errorf("informer factory: %w", err)
	}
	return &GenericFactory{create: create, newLister: newLister, informers: map[schema.GroupVersionResource]*genericInformer{}}, nil
}

// ForResource returns the informer and the lister for a resource. The first call creates them.
func (f *GenericFactory) ForResource(resource schema.GroupVersionResource) informers.GenericInformer {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.informers[resource] == nil {
		i := f.create(resource)
		if f.isShutDown {
			i.Discard()
		}
		f.informers[resource] = &genericInformer{i, f.newLister(i)}
	}
	return f.informers[resource]
}

// Start is like StartWithContext, but the informers run until stop is closed.
func (f *GenericFactory) Start(stop <-chan struct{}) {
	f.StartWithContext(wait.ContextForChannel(stop))
}

// StartWithContext runs the requested informers in the background until ctx ends. As in client-go,
// call it again after you request another resource.
func (f *GenericFactory) StartWithContext(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, g := range f.informers {
		if !f.isShutDown && !g.informer.HasStarted() {
			stopped := g.informer.Start(ctx)
			f.running.Go(func() { <-stopped })
		}
	}
}

// WaitForCacheSync waits for the informers that have started. It does not wait for an optional
// resource whose CRD is not installed.
func (f *GenericFactory) WaitForCacheSync(stop <-chan struct{}) map[schema.GroupVersionResource]bool {
	f.mu.Lock()
	requested := maps.Clone(f.informers)
	f.mu.Unlock()

	synced := map[schema.GroupVersionResource]bool{}
	for resource, g := range requested {
		if i := g.informer; i.HasStarted() {
			synced[resource] = cache.WaitForCacheSync(stop, func() bool { return i.HasSynced() || i.CRDNotInstalled() })
		}
	}
	return synced
}

// Shutdown prevents further informers from starting, and waits until the running informers have
// stopped. It does not stop them, so end the context that they were started with.
func (f *GenericFactory) Shutdown() {
	f.mu.Lock()
	f.isShutDown = true
	for _, g := range f.informers {
		g.informer.Discard()
	}
	f.mu.Unlock()
	f.running.Wait()
}

type genericInformer struct {
	informer *informer.Informer
	lister   cache.GenericLister
}

func (g *genericInformer) Informer() cache.SharedIndexInformer { return g.informer }
func (g *genericInformer) Lister() cache.GenericLister         { return g.lister }
