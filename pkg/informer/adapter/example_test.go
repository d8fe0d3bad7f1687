package adapter_test

import (
	"context"
	"fmt"
	"log"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// A generated factory syncs although one Deployment is undecodable. Only the call to Register is new.
func ExampleRegister() {
	server := testapi.NewDeploymentServer() // serves prod/good, and the undecodable prod/bad
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	factory := informers.NewSharedInformerFactory(kubernetes.NewForConfigOrDie(config), 0)
	resource := appsv1.SchemeGroupVersion.WithResource("deployments")
	if err := adapter.Register(factory, config, &appsv1.Deployment{}, resource, informer.Options{}); err != nil {
		log.Fatal(err)
	}
	lister := factory.Apps().V1().Deployments().Lister()
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())

	_, err := lister.Deployments("prod").Get("bad")
	fmt.Println(err)
	// Output: /spec/replicas is "three": not a valid int32
}

// In an operator, pass the function to controller-runtime's manager:
//
//	ctrl.NewManager(config, ctrl.Options{Cache: cache.Options{NewInformer: newInformer}})
//
// This example calls the function in the way that controller-runtime does.
func ExampleNewInformerFunc() {
	server := testapi.NewDeploymentServer() // serves prod/good, and the undecodable prod/bad
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	newInformer := adapter.NewInformerFunc(config, adapter.CacheOptions{})

	client := kubernetes.NewForConfigOrDie(config).AppsV1().RESTClient()
	lw := cache.NewListWatchFromClient(client, "deployments", "prod", fields.Everything())
	deployments := newInformer(lw, &appsv1.Deployment{}, 0, cache.Indexers{})
	go deployments.RunWithContext(ctx)
	cache.WaitForCacheSync(ctx.Done(), deployments.HasSynced)

	fmt.Println(deployments.GetIndexer().ListKeys())
	// Output: [prod/good]
}
