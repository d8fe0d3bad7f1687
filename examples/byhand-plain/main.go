// Command byhand-plain is a small ReplicaSet controller that assembles the informer pipeline by
// hand, from nothing but client-go:
//
//	1 ListerWatcher → 2 Reflector, FIFO → 3 Indexer → 4 handler →
//	5 workqueue → 6 reconcile → 7 clientset
//
// Each step prints what it does. "make lab" starts a local control plane and runs byhand-plain
// against it. docs/tutorials/pipeline.md explains the output and contains exercises.
//
// Use it only for learning. It never deletes a Pod, ignores the state of Pods, and would compete
// with the ReplicaSet controller of a real cluster.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	appslisters "k8s.io/client-go/listers/apps/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"
)

const (
	workers = 2
	byOwner = "owner" // the name of an index
)

func main() {
	kubeconfig := flag.String("kubeconfig", "", "the kubeconfig of a cluster that has no kube-controller-manager")
	namespace := flag.String("namespace", metav1.NamespaceDefault, "the namespace to watch")
	flag.Parse()
	log.SetFlags(0)

	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	run(ctx, kubernetes.NewForConfigOrDie(config), *namespace)
}

// run starts the ReplicaSet informer, the Pod informer and the controller's workers. It blocks
// until ctx is canceled and they have stopped.
func run(ctx context.Context, client kubernetes.Interface, namespace string) {
	replicaSets := newInformer(newListerWatcher(client.AppsV1().RESTClient(), "replicasets", namespace), &appsv1.ReplicaSet{}, nil)
	pods := newInformer(newListerWatcher(client.CoreV1().RESTClient(), "pods", namespace), &corev1.Pod{}, cache.Indexers{byOwner: ownerUID})
	c := &controller{
		client:      client,
		replicaSets: appslisters.NewReplicaSetLister(replicaSets.indexer),
		pods:        pods.indexer,
		queue:       workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]()),
	}
	context.AfterFunc(ctx, c.queue.ShutDown)

	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { replicaSets.run(ctx, c.handleReplicaSet) })
	running.Go(func() { pods.run(ctx, c.handlePod) })

	// Wait for both caches to sync. Until then, a worker cannot tell whether an object does not
	// exist or has not been cached yet.
	if !cache.WaitForCacheSync(ctx.Done(), replicaSets.fifo.HasSynced, pods.fifo.HasSynced) {
		return
	}
	for range workers {
		running.Go(func() { c.work(ctx) })
	}
}

// Step 1: the ListerWatcher sends LIST and WATCH requests, and decodes the responses.

// newListerWatcher returns client-go's ListerWatcher, wrapped so that it prints each request and
// each event.
func newListerWatcher(client rest.Interface, resource, namespace string) cache.ListerWatcher {
	requests := cache.NewListWatchFromClient(client, resource, namespace, fields.Everything())
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			log.Printf("1 ListerWatcher  lists %s", resource)
			return requests.ListWithContext(ctx, options)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			events, err := requests.WatchWithContext(ctx, options)
			if err != nil {
				return nil, err
			}
			log.Printf("1 ListerWatcher  watches %s from resourceVersion %s", resource, options.ResourceVersion)
			return watch.Filter(events, func(event watch.Event) (watch.Event, bool) {
				log.Printf("1 ListerWatcher  receives %s: %s", event.Type, describe(event.Object))
				return event, true
			}), nil
		},
	}
}

// Step 2: the Reflector lists, then watches, and appends each change to the FIFO as a delta.

// informer keeps a local cache of all objects of one resource. It is a minimal version of
// client-go's SharedIndexInformer.
type informer struct {
	reflector *cache.Reflector
	fifo      *cache.RealFIFO
	indexer   cache.Indexer
}

func newInformer(listerWatcher cache.ListerWatcher, objectType runtime.Object, indexers cache.Indexers) *informer {
	indexer := cache.NewIndexer(cache.DeletionHandlingMetaNamespaceKeyFunc, indexers)
	// KnownObjects lets the FIFO detect deletions: cached objects that are missing from a relist.
	fifo := cache.NewRealFIFOWithOptions(cache.RealFIFOOptions{KnownObjects: indexer})
	reflector := cache.NewReflectorWithOptions(listerWatcher, objectType, fifo, cache.ReflectorOptions{})
	return &informer{reflector: reflector, fifo: fifo, indexer: indexer}
}

// run fills the FIFO on one goroutine and drains it on another, until ctx is canceled.
func (i *informer) run(ctx context.Context, handler func(obj any)) {
	go func() {
		i.reflector.RunWithContext(ctx)
		i.fifo.Close()
	}()
	for {
		_, err := i.fifo.Pop(func(deltas any, _ bool) error { return i.process(deltas.(cache.Deltas), handler) })
		if errors.Is(err, cache.ErrFIFOClosed) {
			return
		}
		if err != nil {
			log.Printf("process a delta: %v", err)
		}
	}
}

// Step 3: the Indexer is the cache.

// process applies each delta to the cache and then calls handler. This order guarantees that a
// worker reads the changed object, or a newer version of it, from the cache.
func (i *informer) process(deltas cache.Deltas, handler func(obj any)) error {
	for _, delta := range deltas {
		log.Printf("2 FIFO           pops %s: %s", delta.Type, describe(delta.Object))
		var err error
		if delta.Type == cache.Deleted {
			log.Printf("3 Indexer        removes %s", describe(delta.Object))
			err = i.indexer.Delete(delta.Object)
		} else {
			log.Printf("3 Indexer        stores %s", describe(delta.Object))
			err = i.indexer.Update(delta.Object)
		}
		if err != nil {
			return err
		}
		handler(delta.Object)
	}
	return nil
}

// ownerUID is the index function for the byOwner index. It indexes a Pod by the UID of its
// controlling owner.
func ownerUID(obj any) ([]string, error) {
	if owner := metav1.GetControllerOf(obj.(*corev1.Pod)); owner != nil {
		return []string{string(owner.UID)}, nil
	}
	return nil, nil
}

// Step 4: an event handler maps the object to the key of a ReplicaSet, and enqueues the key.

// controller creates the Pods that each ReplicaSet asks for, and reports the number of Pods in the
// ReplicaSet's status.
type controller struct {
	client      kubernetes.Interface
	replicaSets appslisters.ReplicaSetLister
	pods        cache.Indexer
	queue       workqueue.TypedRateLimitingInterface[cache.ObjectName]
}

func (c *controller) handleReplicaSet(obj any) {
	key, err := cache.DeletionHandlingObjectToName(obj) // also accepts a tombstone
	if err != nil {
		log.Printf("handle a ReplicaSet: %v", err)
		return
	}
	log.Printf("4 handler        enqueues %s", key)
	c.queue.Add(key)
}

func (c *controller) handlePod(obj any) {
	if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		obj = tombstone.Obj
	}
	pod, ok := obj.(*corev1.Pod)
	if !ok {
		return
	}
	if owner := metav1.GetControllerOf(pod); owner != nil && owner.Kind == "ReplicaSet" {
		key := cache.NewObjectName(pod.Namespace, owner.Name)
		log.Printf("4 handler        enqueues %s, the owner", key)
		c.queue.Add(key)
	}
}

// Step 5: the workqueue hands a key to one worker at a time.

func (c *controller) work(ctx context.Context) {
	for {
		key, shutdown := c.queue.Get()
		if shutdown {
			return
		}
		log.Printf("5 workqueue      hands %s to a worker", key)
		if err := c.reconcile(ctx, key); err != nil {
			log.Printf("5 workqueue      requeues %s: %v", key, err)
			c.queue.AddRateLimited(key) // with exponential backoff
		} else {
			c.queue.Forget(key) // resets the backoff
		}
		c.queue.Done(key)
	}
}

// Step 6: reconcile receives only a key, not the event. It reads the current state from the caches.

// reconcile makes at most one write to bring a ReplicaSet closer to its spec. That write causes a
// watch event, which enqueues the key again. This repeats until there is nothing left to write.
func (c *controller) reconcile(ctx context.Context, key cache.ObjectName) error {
	rs, err := c.replicaSets.ReplicaSets(key.Namespace).Get(key.Name)
	if apierrors.IsNotFound(err) {
		log.Printf("6 reconcile      finds no ReplicaSet %s", key)
		return nil // the garbage collector deletes its Pods
	}
	if err != nil {
		return err
	}
	podKeys, err := c.pods.IndexKeys(byOwner, string(rs.UID))
	if err != nil {
		return err
	}
	pods := int32(len(podKeys)) // includes terminating Pods, whose names are still in use
	log.Printf("6 reconcile      reads spec.replicas=%d status.replicas=%d pods=%d", *rs.Spec.Replicas, rs.Status.Replicas, pods)

	switch {
	case pods != rs.Status.Replicas:
		return c.updateStatus(ctx, rs, pods)
	case pods < *rs.Spec.Replicas:
		return c.createPod(ctx, rs, podKeys)
	default:
		log.Printf("6 reconcile      has nothing to write")
		return nil
	}
}

// Step 7: the clientset writes to the API server. The change reaches the cache only through the
// watch in step 1.

func (c *controller) updateStatus(ctx context.Context, rs *appsv1.ReplicaSet, pods int32) error {
	rs = rs.DeepCopy()
	rs.Status.Replicas = pods
	log.Printf("7 clientset      writes status.replicas=%d", pods)
	_, err := c.client.AppsV1().ReplicaSets(rs.Namespace).UpdateStatus(ctx, rs, metav1.UpdateOptions{})
	return err
}

func (c *controller) createPod(ctx context.Context, rs *appsv1.ReplicaSet, podKeys []string) error {
	owner := metav1.NewControllerRef(rs, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	pod := &corev1.Pod{Spec: rs.Spec.Template.Spec}
	pod.Name = firstFreeName(rs, podKeys)
	pod.Labels = rs.Spec.Template.Labels
	pod.OwnerReferences = []metav1.OwnerReference{*owner}

	log.Printf("7 clientset      creates a Pod")
	_, err := c.client.CoreV1().Pods(rs.Namespace).Create(ctx, pod, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		log.Printf("7 clientset      is refused: %v", err)
		return nil // the cache is behind, and the Pod's event will enqueue the key
	}
	return err
}

// firstFreeName returns the first Pod name that is not in podKeys. For a ReplicaSet named web, it
// tries web-0, web-1 and so on.
func firstFreeName(rs *appsv1.ReplicaSet, podKeys []string) string {
	for i := 0; ; i++ {
		name := fmt.Sprintf("%s-%d", rs.Name, i)
		if !slices.Contains(podKeys, rs.Namespace+"/"+name) {
			return name
		}
	}
}

// describe formats the object of a watch event or a delta for the log.
func describe(obj any) string {
	switch obj := obj.(type) {
	case *appsv1.ReplicaSet:
		return fmt.Sprintf("ReplicaSet %s, resourceVersion %s", obj.Name, obj.ResourceVersion)
	case *corev1.Pod:
		return fmt.Sprintf("Pod %s, resourceVersion %s", obj.Name, obj.ResourceVersion)
	case cache.DeletedFinalStateUnknown:
		return describe(obj.Obj) + " (tombstone)"
	case *metav1.Status:
		return fmt.Sprintf("%d %s", obj.Code, obj.Message)
	default:
		return fmt.Sprintf("%T", obj)
	}
}
