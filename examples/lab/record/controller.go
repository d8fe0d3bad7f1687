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
	source  cache.ListerWatcher
	fifo    cache.Queue
	indexer cache.Indexer
	handler cache.ResourceEventHandler
	queue   workqueue.TypedRateLimitingInterface[string]
	foos    client.FooInterface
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

// process updates the cache, and then calls the event handler.
func (c *fooController) process(deltas any, isInInitialList bool) error {
	delta := deltas.(cache.Deltas)[0] // a RealFIFO pops one at a time
	old, isCached, err := c.indexer.Get(delta.Object)
	if err != nil {
		return err
	}
	switch {
	case delta.Type == cache.Deleted:
		err = c.indexer.Delete(delta.Object)
		c.handler.OnDelete(delta.Object)
	case isCached:
		err = c.indexer.Update(delta.Object)
		c.handler.OnUpdate(old, delta.Object)
	default:
		err = c.indexer.Add(delta.Object)
		c.handler.OnAdd(delta.Object, isInInitialList)
	}
	return err
}

// newHandler returns what you would pass to AddEventHandler.
func (c *fooController) newHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    c.enqueue,
		UpdateFunc: func(_, obj any) { c.enqueue(obj) },
		DeleteFunc: c.enqueue,
	}
}

// enqueue accepts a Foo or a tombstone.
func (c *fooController) enqueue(obj any) {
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
	foo, err := listers.NewFooLister(c.indexer).Foos(namespace).Get(name)
	if apierrors.IsNotFound(err) {
		return nil // the Foo was deleted
	}
	if err != nil || foo.Status.AvailableReplicas == foo.Spec.Replicas {
		return err
	}
	foo = foo.DeepCopy() // the original belongs to the cache
	foo.Status.AvailableReplicas = foo.Spec.Replicas
	_, err = c.foos.UpdateStatus(ctx, foo, metav1.UpdateOptions{})
	return err
}
