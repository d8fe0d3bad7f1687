// Command migrate is an ordinary client-go controller with a generated SharedInformerFactory. It
// prints every change to a Foo. It uses Steadwatch in only one place, the call to adapter.Register.
package main

import (
	"context"
	"log"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/generated/clientset/versioned"
	"example.com/platform/generated/informers/externalversions"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
)

var fooResource = api.SchemeGroupVersion.WithResource("foos")

func main() {
	config, err := clientcmd.BuildConfigFromKubeconfigGetter("", clientcmd.NewDefaultClientConfigLoadingRules().Load)
	if err != nil {
		log.Fatal(err)
	}
	if err := run(context.Background(), config, log.Printf); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, config *rest.Config, printf func(string, ...any)) error {
	factory := externalversions.NewSharedInformerFactory(versioned.NewForConfigOrDie(config), time.Hour)
	err := adapter.Register(factory, config, &api.Foo{}, fooResource, informer.Options{NotifyUndecodable: true})
	if err != nil {
		return err
	}
	foos := factory.Example().V1().Foos() // the remaining code is ordinary client-go

	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
	context.AfterFunc(ctx, queue.ShutDown)
	enqueue := func(o any) {
		key, err := cache.DeletionHandlingObjectToName(o)
		if err != nil {
			utilruntime.HandleError(err)
			return
		}
		queue.Add(key)
	}
	_, err = foos.Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    enqueue,
		UpdateFunc: func(_, o any) { enqueue(o) },
		DeleteFunc: enqueue,
	})
	if err != nil {
		return err
	}
	factory.Start(ctx.Done())
	defer factory.Shutdown()
	// The result can be ignored. Waiting fails only if ctx is canceled, which also shuts down the
	// queue.
	factory.WaitForCacheSync(ctx.Done())

	for {
		key, shutdown := queue.Get()
		if shutdown {
			return nil
		}
		foo, err := foos.Lister().Foos(key.Namespace).Get(key.Name)
		switch {
		case apierrors.IsNotFound(err):
			printf("%s is deleted", key)
			queue.Forget(key)
		case err != nil:
			printf("%s is requeued: %v", key, err)
			queue.AddRateLimited(key)
		default:
			printf("%s wants %d replicas", key, foo.Spec.Replicas)
			queue.Forget(key)
		}
		queue.Done(key)
	}
}
