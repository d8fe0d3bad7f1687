package main

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	api "example.com/platform/apis/example/v1"
	client "example.com/platform/generated/clientset/versioned/typed/example/v1"
	listers "example.com/platform/generated/listers/example/v1"
)

// fooController is the controller whose lines the page shows.
// It copies spec.replicas of each Foo to the Foo's status.
type fooController struct {
	source cache.ListerWatcher
	fifo   cache.Queue
	store  cache.Indexer
	queue  workqueue.TypedRateLimitingInterface[string]
	foos   client.FooInterface
}

// runReflector lists, then watches, and appends each
// change to the FIFO as a delta.
func (c *fooController) runReflector(ctx context.Context, resync time.Duration) {
	options := cache.ReflectorOptions{ResyncPeriod: resync}
	r := cache.NewReflectorWithOptions(c.source, &api.Foo{}, c.fifo, options)
	r.RunWithContext(ctx)
}

// processDeltas runs until the FIFO is closed.
func (c *fooController) processDeltas() {
	for {
		if _, err := c.fifo.Pop(c.process); err != nil {
			return
		}
	}
}

// process updates the store, and then calls the handler.
func (c *fooController) process(deltas any, _ bool) (err error) {
	delta := deltas.(cache.Deltas)[0] // a RealFIFO pops one at a time
	if delta.Type == cache.Deleted {
		err = c.store.Delete(delta.Object)
	} else {
		err = c.store.Update(delta.Object)
	}
	c.handle(delta.Object)
	return err
}

// handle is the event handler. obj can be a tombstone.
func (c *fooController) handle(obj any) {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj)
	if err == nil {
		c.queue.Add(key)
	}
}

func (c *fooController) runWorker(ctx context.Context) {
	for {
		key, shutdown := c.queue.Get()
		if shutdown {
			return
		}
		if err := c.reconcile(ctx, key); err != nil {
			c.queue.AddRateLimited(key)
		} else {
			c.queue.Forget(key)
		}
		c.queue.Done(key)
	}
}

func (c *fooController) reconcile(ctx context.Context, key string) error {
	namespace, name, _ := cache.SplitMetaNamespaceKey(key)
	foo, err := listers.NewFooLister(c.store).Foos(namespace).Get(name)
	if apierrors.IsNotFound(err) {
		return nil // the Foo was deleted
	}
	if err != nil || foo.Status.AvailableReplicas == foo.Spec.Replicas {
		return err
	}
	foo = foo.DeepCopy() // the original belongs to the store
	foo.Status.AvailableReplicas = foo.Spec.Replicas
	_, err = c.foos.UpdateStatus(ctx, foo, metav1.UpdateOptions{})
	return err
}
