package main

import (
	"context"
	"sync"

	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// A queueRunner creates a queue and runs its workers until ctx is canceled. Before it starts the
// workers, it calls feed with a function that enqueues a key.
type queueRunner func(ctx context.Context, o controller.Options, feed func(addFunc), reconcile controller.ReconcileFunc)

type addFunc func(cache.ObjectName, controller.Priority)

func runSteadwatch(ctx context.Context, o controller.Options, feed func(addFunc), reconcile controller.ReconcileFunc) {
	queue := controller.NewQueue("", o)
	feed(queue.AddWithPriority)
	silent := klog.NewContext(ctx, klog.Logger{})
	// Run fails only for invalid options, and parseFlags has validated them.
	_ = queue.Run(silent, reconcile)
}

// runDefaultClientGo is like runClientGo, but uses client-go's default rate limiter.
func runDefaultClientGo(ctx context.Context, o controller.Options, feed func(addFunc), reconcile controller.ReconcileFunc) {
	o.RateLimiter = workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]()
	runClientGo(ctx, o, feed, reconcile)
}

// runCappedClientGo is like runClientGo, but uses client-go's own exponential rate limiter with the
// delays of the --retry flags. Unlike ours, that rate limiter has no jitter.
func (c *config) runCappedClientGo(ctx context.Context, _ controller.Options, feed func(addFunc), reconcile controller.ReconcileFunc) {
	capped := workqueue.NewTypedItemExponentialFailureRateLimiter[cache.ObjectName](c.settings.RetryBaseDelay, c.settings.RetryMaxDelay)
	runClientGo(ctx, c.settings.QueueOptions(controller.Options{RateLimiter: capped}), feed, reconcile)
}

// runClientGo is the queueRunner for client-go's work queue with o.RateLimiter. It uses the worker
// loop of k8s.io/sample-controller, extended with a timeout and RequeueAfter.
func runClientGo(ctx context.Context, o controller.Options, feed func(addFunc), reconcile controller.ReconcileFunc) {
	queue := workqueue.NewTypedRateLimitingQueue(o.RateLimiter)
	feed(func(key cache.ObjectName, _ controller.Priority) { queue.Add(key) })

	processNextItem := func() bool {
		key, shutdown := queue.Get()
		if shutdown || ctx.Err() != nil {
			return false
		}
		defer queue.Done(key)
		ctx, cancel := context.WithTimeout(ctx, o.ReconcileTimeout)
		defer cancel()
		result, err := reconcile(ctx, key)
		if err != nil {
			queue.AddRateLimited(key)
			return true
		}
		queue.Forget(key)
		if result.RequeueAfter > 0 {
			queue.AddAfter(key, result.RequeueAfter)
		}
		return true
	}

	context.AfterFunc(ctx, queue.ShutDown)
	var workers sync.WaitGroup
	for range o.Workers {
		workers.Go(func() {
			for processNextItem() {
			}
		})
	}
	workers.Wait()
}
