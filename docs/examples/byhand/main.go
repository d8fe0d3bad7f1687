// Command byhand assembles the parts that an informer hides, and prints every change of a Foo:
//
//	ListerWatcher → Reflector → FIFO → Indexer → workqueue → workers
//
// Only the ListerWatcher is Steadwatch's. The steps are numbered as in docs/pipeline.md.
package main

import (
	"context"
	"log"
	"sync"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"

	api "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

const workers = 2

func main() {
	config, err := clientcmd.BuildConfigFromKubeconfigGetter("", clientcmd.NewDefaultClientConfigLoadingRules().Load)
	if err != nil {
		log.Fatal(err)
	}
	if err := run(context.Background(), config, log.Printf); err != nil {
		log.Fatal(err)
	}
}

type pipeline struct {
	indexer cache.Indexer
	queue   workqueue.TypedRateLimitingInterface[string]
	printf  func(string, ...any)
}

// run returns when ctx is canceled and all its goroutines have stopped.
func run(ctx context.Context, config *rest.Config, printf func(string, ...any)) error {
	// 1. The ListerWatcher sends LIST and WATCH requests, and decodes the responses.
	resource := api.SchemeGroupVersion.WithResource("foos")
	listerWatcher, err := informer.NewListerWatcher[*api.Foo](config, resource, informer.Options{})
	if err != nil {
		return err
	}

	p := pipeline{
		indexer: cache.NewIndexer(cache.DeletionHandlingMetaNamespaceKeyFunc, cache.Indexers{}),
		queue:   workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]()),
		printf:  printf,
	}
	var running sync.WaitGroup

	// 2. The Reflector lists, then watches, and appends each change to the FIFO. The FIFO compares a relist with the
	// indexer to find missed deletions. The expected type is nil, because an item can also be an UndecodableError.
	fifo := cache.NewRealFIFOWithOptions(cache.RealFIFOOptions{KnownObjects: p.indexer})
	reflector := cache.NewReflectorWithOptions(listerWatcher, nil, fifo, cache.ReflectorOptions{})
	running.Go(func() { reflector.RunWithContext(ctx) })

	// One goroutine drains the FIFO, so that changes reach the indexer in order.
	running.Go(func() {
		for ctx.Err() == nil {
			if _, err := fifo.Pop(p.handleDeltas); err != nil && ctx.Err() == nil {
				printf("handle a change: %v", err)
			}
		}
	})

	// Until the first list is in the indexer, a worker could not tell a missing object from a deleted one.
	if cache.WaitForCacheSync(ctx.Done(), fifo.HasSynced) {
		for range workers {
			running.Go(p.work)
		}
	}

	<-ctx.Done()
	fifo.Close()
	p.queue.ShutDown()
	running.Wait()
	return nil
}

func (p pipeline) handleDeltas(deltas any, _ bool) error {
	for _, delta := range deltas.(cache.Deltas) {
		key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(delta.Object)
		if err != nil {
			return err
		}

		// 3. The indexer is updated first, so that a worker finds this version or a newer one.
		if delta.Type == cache.Deleted {
			err = p.indexer.Delete(delta.Object)
		} else {
			err = p.indexer.Update(delta.Object)
		}
		if err != nil {
			return err
		}

		// 4. This is all that an event handler does.
		p.queue.Add(key)
	}
	return nil
}

func (p pipeline) work() {
	for {
		// 5. The workqueue hands a key to one worker at a time.
		key, shutdown := p.queue.Get()
		if shutdown {
			return
		}
		if err := p.reconcile(key); err != nil {
			p.printf("%s is requeued: %v", key, err)
			p.queue.AddRateLimited(key) // with exponential backoff
		} else {
			p.queue.Forget(key) // resets the backoff
		}
		p.queue.Done(key) // requeues the key if it was added in the meantime
	}
}

func (p pipeline) reconcile(key string) error {
	// 6. A reconcile is not told what has happened. It reads the current state.
	item, _, err := p.indexer.GetByKey(key)
	if err != nil {
		return err
	}
	switch item := item.(type) {
	case nil:
		p.printf("%s is deleted", key)
	case *informer.UndecodableError:
		return item
	case *api.Foo:
		p.printf("%s wants %d replicas", key, item.Spec.Replicas) // 7. A real controller would write here.
	}
	return nil
}
