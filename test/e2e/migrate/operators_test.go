// docs/guides/migrate.md quotes this file, which migrates each kind of operator to the informers. The
// variables at the start of each function exist so that the quoted lines read as they would in an
// operator's main function.

package migrate

import (
	"context"
	"log"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/informer/informermetrics"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/generated/clientset/versioned"
	"example.com/platform/generated/informers/externalversions"
	listers "example.com/platform/generated/listers/example/v1"
)

var fooResource = api.SchemeGroupVersion.WithResource("foos")

// environment holds what an operator already has before it migrates to the informers.
type environment struct {
	config    *rest.Config
	namespace string
	registry  prometheus.Registerer
}

// operator caches the Foos of one namespace.
type operator struct {
	monitor *informer.Monitor
	run     func(context.Context) error
	list    func(context.Context) (names []string, _ error)
}

// completeList lists the Foos for a reconcile that computes one result from all of them. It returns
// an error if the list could be incomplete.
func (o operator) completeList(ctx context.Context) ([]string, error) {
	monitor := o.monitor
	if err := monitor.ListError("", fooResource, metav1.NamespaceAll, labels.Everything()); err != nil {
		return nil, err // retry, and meanwhile keep the result as it is
	}
	return o.list(ctx)
}

func withControllerRuntime(e environment) (operator, error) {
	config, registry, scheme := e.config, e.registry, runtime.NewScheme()
	if err := api.AddToScheme(scheme); err != nil {
		return operator{}, err
	}
	options := ctrl.Options{
		Scheme:  scheme,
		Cache:   ctrlcache.Options{DefaultNamespaces: map[string]ctrlcache.Config{e.namespace: {}}},
		Metrics: server.Options{BindAddress: "0"},
	}

	monitor := &informer.Monitor{EventSource: "my-operator"}
	registry.MustRegister(informermetrics.NewCollector(monitor))
	options.Cache.NewInformer = adapter.NewInformerFunc(config, adapter.CacheOptions{Monitor: monitor})
	manager, err := ctrl.NewManager(config, options)
	if err != nil {
		return operator{}, err
	}

	list := func(ctx context.Context) (names []string, _ error) {
		var foos api.FooList
		err := manager.GetClient().List(ctx, &foos)
		for _, foo := range foos.Items {
			names = append(names, foo.Name)
		}
		return names, err
	}
	_, err = manager.GetCache().GetInformer(context.Background(), &api.Foo{}) // as For and Watches do
	return operator{monitor, manager.Start, list}, err
}

func withGeneratedFactory(e environment) (operator, error) {
	config, registry, namespace, client := e.config, e.registry, e.namespace, versioned.NewForConfigOrDie(e.config)

	factory := externalversions.NewSharedInformerFactoryWithOptions(client, time.Hour, externalversions.WithNamespace(namespace))
	monitor := &informer.Monitor{EventSource: "my-operator"}
	registry.MustRegister(informermetrics.NewCollector(monitor))
	err := adapter.Register(factory, config, &api.Foo{}, fooResource, informer.Options{Monitor: monitor})
	if err != nil {
		log.Fatal(err)
	}
	foos := factory.Example().V1().Foos()

	lister := foos.Lister()
	run := func(ctx context.Context) error {
		factory.Start(ctx.Done())
		<-ctx.Done()
		factory.Shutdown()
		return nil
	}
	return operator{monitor, run, namesFrom(lister)}, nil
}

func withoutFactory(e environment) (operator, error) {
	config, registry, namespace := e.config, e.registry, e.namespace

	monitor := &informer.Monitor{EventSource: "my-operator"}
	registry.MustRegister(informermetrics.NewCollector(monitor))
	foos, err := informer.New[*api.Foo](config, fooResource, informer.Options{Namespace: namespace, Monitor: monitor})
	if err != nil {
		return operator{}, err
	}

	var _ cache.SharedIndexInformer = foos // as the page claims
	run := func(ctx context.Context) error {
		foos.RunWithContext(ctx)
		return nil
	}
	return operator{monitor, run, namesFrom(listers.NewFooLister(foos.GetIndexer()))}, nil
}

func withDynamicFactory(e environment) (operator, error) {
	config, registry, namespace := e.config, e.registry, e.namespace

	monitor := &informer.Monitor{EventSource: "my-operator"}
	registry.MustRegister(informermetrics.NewCollector(monitor))
	factory, err := adapter.NewDynamicFactory(config, informer.Options{Namespace: namespace, ResyncPeriod: time.Hour, Monitor: monitor})
	return requestAfterStart(factory, monitor), err
}

func withMetadataFactory(e environment) (operator, error) {
	config, namespace, monitor := e.config, e.namespace, &informer.Monitor{}
	e.registry.MustRegister(informermetrics.NewCollector(monitor))

	factory, err := adapter.NewMetadataFactory(config, informer.Options{Namespace: namespace, ResyncPeriod: time.Hour, Monitor: monitor})
	return requestAfterStart(factory, monitor), err
}

// These checks are here because the library's own tests also run with client-go 0.38.
var (
	_ dynamicinformer.DynamicSharedInformerFactory = (*adapter.GenericFactory)(nil)
	_ metadatainformer.SharedInformerFactory       = (*adapter.GenericFactory)(nil)
)

// requestAfterStart returns an operator that learns about Foos only when its factory already runs.
func requestAfterStart(factory dynamicinformer.DynamicSharedInformerFactory, monitor *informer.Monitor) operator {
	run := func(ctx context.Context) error {
		factory.Start(ctx.Done())
		factory.ForResource(fooResource)
		factory.Start(ctx.Done())
		<-ctx.Done()
		factory.Shutdown()
		return nil
	}
	list := func(context.Context) (names []string, _ error) {
		foos, err := factory.ForResource(fooResource).Lister().List(labels.Everything())
		for _, foo := range foos {
			names = append(names, foo.(metav1.Object).GetName())
		}
		return names, err
	}
	return operator{monitor, run, list}
}

func namesFrom(lister listers.FooLister) func(context.Context) ([]string, error) {
	return func(context.Context) (names []string, _ error) {
		foos, err := lister.List(labels.Everything())
		for _, foo := range foos {
			names = append(names, foo.Name)
		}
		return names, err
	}
}
