package informer_test

import (
	"context"
	"fmt"
	"log"

	appsv1 "k8s.io/api/apps/v1"
	appslisters "k8s.io/client-go/listers/apps/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// The cache syncs although one Deployment is undecodable, and a generated lister says what is wrong.
func ExampleNew() {
	server := testapi.NewDeploymentServer() // serves prod/good, and the undecodable prod/bad
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	resource := appsv1.SchemeGroupVersion.WithResource("deployments")
	deployments, err := informer.New[*appsv1.Deployment](config, resource, informer.Options{})
	if err != nil {
		log.Fatal(err)
	}
	deployments.Start(ctx)
	if err := informer.WaitForCacheSync(ctx, deployments); err != nil {
		log.Fatal(err)
	}

	fmt.Println(deployments.GetIndexer().ListKeys())
	_, err = appslisters.NewDeploymentLister(deployments.GetIndexer()).Deployments("prod").Get("bad")
	fmt.Println(err)
	// Output:
	// [prod/good]
	// /spec/replicas is "three": not a valid int32
}

// client-go's own informer syncs although one Deployment is undecodable. The lister does not find
// that Deployment, but the ListerWatcher knows that it exists.
func ExampleNewListerWatcher() {
	server := testapi.NewDeploymentServer() // serves prod/good, and the undecodable prod/bad
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	resource := appsv1.SchemeGroupVersion.WithResource("deployments")
	lw, err := informer.NewListerWatcher[*appsv1.Deployment](config, resource, informer.ListerWatcherOptions{})
	if err != nil {
		log.Fatal(err)
	}
	deployments := cache.NewSharedIndexInformer(lw, &appsv1.Deployment{}, 0, cache.Indexers{})
	go deployments.RunWithContext(ctx)
	cache.WaitForCacheSync(ctx.Done(), deployments.HasSynced)

	fmt.Println(deployments.GetIndexer().ListKeys())
	key := cache.NewObjectName("prod", "bad")
	_, err = appslisters.NewDeploymentLister(deployments.GetIndexer()).Deployments(key.Namespace).Get(key.Name)
	fmt.Println(err)
	fmt.Println(lw.Exists(key), lw.Undecodable()[key])
	// Output:
	// [prod/good]
	// deployment.apps "bad" not found
	// true /spec/replicas is "three": not a valid int32
}
