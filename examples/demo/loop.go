package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// The demo reports the writes of the hot loops loopReports times, once every loopReportInterval.
const (
	loopReports        = 3
	loopReportInterval = 4 * time.Second
)

// stamper is a controller for one ConfigMap that has a common bug. Each reconcile writes the
// current time into the ConfigMap, which triggers the next reconcile.
type stamper struct {
	kube   kubernetes.Interface
	name   string
	writes atomic.Int32
}

func (s *stamper) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	s.writes.Add(1)
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"reconciled-at": %q}}}`, time.Now().Format(time.RFC3339Nano))
	_, err := s.kube.CoreV1().ConfigMaps(key.Namespace).Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return controller.Result{}, err
}

// watch calls handler for each event of the ConfigMap until ctx is canceled. It uses client-go's
// informer, so that only the queue differs between the two stampers.
func (s *stamper) watch(ctx context.Context, handler cache.ResourceEventHandler) {
	selector := fields.OneTermEqualSelector("metadata.name", s.name)
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(s.kube.CoreV1().RESTClient(), "configmaps", "prod", selector),
		ObjectType:    &corev1.ConfigMap{},
		Handler:       handler,
	})
	informer.RunWithContext(ctx)
}

// runOnClientGo runs the stamper on client-go's work queue, with the worker loop of
// k8s.io/sample-controller.
func (s *stamper) runOnClientGo(ctx context.Context) {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
	context.AfterFunc(ctx, queue.ShutDown)
	enqueue := func(any) { queue.Add(cache.NewObjectName("prod", s.name)) }
	go s.watch(ctx, cache.ResourceEventHandlerFuncs{AddFunc: enqueue, UpdateFunc: func(_, o any) { enqueue(o) }})
	for {
		key, shutdown := queue.Get()
		if shutdown {
			return
		}
		if _, err := s.reconcile(ctx, key); err != nil {
			queue.AddRateLimited(key)
		} else {
			queue.Forget(key)
		}
		queue.Done(key)
	}
}

func (d *demo) loop(ctx context.Context) error {
	d.step("Fault 4: a reconcile writes the time into the ConfigMap that it watches. It runs on Steadwatch's queue and on client-go's.")
	unlimited := d.control.Config()
	limited := d.control.Config()
	unlimited.QPS = -1 // no client-side rate limit, as with a manager
	unlimited.Wrap(controller.RecordWrites)
	limited.QPS, limited.Burst = 0, 0 // client-go's default
	ours := &stamper{kube: kubernetes.NewForConfigOrDie(unlimited), name: "stamped"}
	stock := &stamper{kube: kubernetes.NewForConfigOrDie(limited), name: "stamped-by-client-go"}
	for _, s := range []*stamper{ours, stock} {
		configMap := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: s.name}}
		if _, err := d.kube.CoreV1().ConfigMaps("prod").Create(ctx, configMap, metav1.CreateOptions{}); err != nil {
			return err
		}
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	queue := controller.NewQueue("stamper", controller.Options{})
	running.Go(func() { ours.watch(ctx, queue.EnqueueSelf()) })
	running.Go(func() { _ = queue.Run(ctx, ours.reconcile) }) // fails only for a missing index
	running.Go(func() { stock.runOnClientGo(ctx) })

	for range loopReports {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(loopReportInterval):
		}
		fmt.Fprintf(d, "Steadwatch: %d writes   client-go: %d writes\n", ours.writes.Load(), stock.writes.Load())
	}
	fmt.Fprintln(d, "client-go keeps looping at its rate limit of 5 requests per second, and reports nothing.")
	fmt.Fprintln(d, "Steadwatch slows the loop to about one reconcile per second, counts the object as failing, and reports:")
	return d.until(ctx, func() (string, bool) {
		for _, e := range queue.Entries() {
			if e.Last.Loop != nil {
				return e.Last.Reason, true
			}
		}
		return "", false
	})
}
