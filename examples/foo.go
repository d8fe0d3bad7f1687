package main

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"

	api "example.com/platform/apis/example/v1"
	listers "example.com/platform/generated/listers/example/v1"
)

var (
	fooResource        = api.SchemeGroupVersion.WithResource("foos")
	deploymentResource = appsv1.SchemeGroupVersion.WithResource("deployments")
)

// fooController manages one Deployment for each Foo. The user chooses the name of the Deployment in
// spec.deploymentName.
type fooController struct {
	clients
	foos        listers.FooLister
	deployments *child.Set[*appsv1.Deployment]
}

// setUpFoo requests the informers of the Foo controller and registers the event handlers that add
// keys to queue. It returns the Foo informer and the reconcile function.
func (c clients) setUpFoo(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
	foos := shared.Namespaced[*api.Foo](scope, fooResource, shared.Options{Sharded: true})
	foos.AddEventHandler(queue.EnqueueSelf().IgnoreStatusUpdates())
	owner := child.NewOwner(foos, "Foo", queue, c.events, name)
	r := fooController{
		clients:     c,
		foos:        listers.NewFooLister(foos.GetIndexer()),
		deployments: child.NewSet(owner, deploymentResource, c.kube.AppsV1().Deployments, child.Options{}),
	}
	return manager.Controller{Primary: foos, Pausable: true, Reconcile: r.reconcile}, nil
}

func (c fooController) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	foo, err := c.foos.Foos(key.Namespace).Get(key.Name)
	switch {
	case apierrors.IsNotFound(err): // the garbage collector deletes the Deployment
		return controller.Result{}, nil
	case err != nil: // the Foo might still exist, for example if it is undecodable
		return controller.Result{}, err
	case foo.DeletionTimestamp != nil:
		// Do not recreate a Deployment that the garbage collector is deleting.
		return controller.Result{}, nil
	}

	// Apply sends no request unless something has changed.
	deployment, err := c.deployments.Apply(ctx, foo, foo.Deployment())
	if err != nil {
		c.events.Event(foo, "Warning", "ApplyFailed", status.Sanitize(err.Error()))
		return controller.Result{}, err
	}
	// If spec.deploymentName has changed, Prune deletes the previous Deployment.
	if err := c.deployments.Prune(ctx, foo, deployment); err != nil {
		return controller.Result{}, err
	}

	return controller.Result{}, status.Update(ctx, c.example.ExampleV1().Foos(key.Namespace), c.events, foo, func(foo *api.Foo) {
		foo.Status.AvailableReplicas = deployment.Status.AvailableReplicas
	})
}
