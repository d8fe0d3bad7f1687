package runner_test

import (
	"context"
	"fmt"
	"log"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process/runner"
)

// This example runs a controller for ConfigMaps in a process without leader election.
func ExampleNew() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	config := testapi.Config(testapi.NewServer()) // an API server in memory
	if err := testapi.Write(ctx, config, "settings"); err != nil {
		log.Fatal(err)
	}

	factory := shared.NewFactory(config, shared.FactoryOptions{})
	scope := factory.NewScope(ctx)
	configMaps := shared.Namespaced[*corev1.ConfigMap](scope, corev1.SchemeGroupVersion.WithResource("configmaps"), shared.Options{})
	queue := controller.NewQueue("configmap", controller.Options{})
	configMaps.AddEventHandler(queue.EnqueueSelf())
	reconcile := func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
		fmt.Println("reconciling", key.Name)
		cancel()
		return controller.Result{}, nil
	}

	r, err := runner.New(scope, queue, runner.Controller{Primary: configMaps, Reconcile: reconcile}, runner.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(r.CheckReadiness())
	factory.Start(ctx)
	if err := r.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// the informers have not started: call Factory.Start
	// reconciling settings
}
