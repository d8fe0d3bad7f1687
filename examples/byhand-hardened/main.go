// Command byhand-hardened runs a Deployment for each Foo. It is assembled by hand from client-go's
// informer, workqueue and leader election, and takes three parts from Steadwatch:
//
//  1. A ListerWatcher that skips undecodable objects and reopens silent watches.
//  2. A rate limiter that caps the backoff.
//  3. A canary that fails /healthz when watches no longer deliver events.
//
// docs/guides/by-hand.md explains each part, and rbac.yaml lists the permissions.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes"
	appslisters "k8s.io/client-go/listers/apps/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	api "example.com/platform/apis/example/v1"
	listers "example.com/platform/generated/listers/example/v1"
	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var (
	kubeconfig     = flag.String("kubeconfig", "", "the path of a kubeconfig; not needed in a cluster")
	leaseNamespace = flag.String("lease-namespace", "default", "the namespace of the Leases")
	address        = flag.String("address", ":8080", "the address of /healthz and /metrics")
	canaryInterval = flag.Duration("canary-interval", time.Minute, "the time between the canary's writes")
	maxRetryDelay  = flag.Duration("max-retry-delay", 30*time.Second, "the cap of the backoff")
)

func main() {
	klog.InitFlags(nil)
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		klog.Exit(err)
	}
}

// run assembles the pipeline. It returns when ctx is canceled or this process stops leading.
func run(ctx context.Context) error {
	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err != nil {
		return err
	}
	kube := kubernetes.NewForConfigOrDie(config)

	// Part 1: client-go's informers get their objects from Steadwatch's ListerWatchers.
	fooSource, err := informer.NewListerWatcher[*api.Foo](config,
		api.SchemeGroupVersion.WithResource("foos"), informer.ListerWatcherOptions{})
	if err != nil {
		return err
	}
	foos := cache.NewSharedIndexInformer(fooSource, &api.Foo{}, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	deploymentSource, err := informer.NewListerWatcher[*appsv1.Deployment](config,
		appsv1.SchemeGroupVersion.WithResource("deployments"), informer.ListerWatcherOptions{})
	if err != nil {
		return err
	}
	deployments := cache.NewSharedIndexInformer(deploymentSource, &appsv1.Deployment{}, 0, cache.Indexers{})

	// Part 2: client-go's workqueue retries a key after at most 30 seconds, by default.
	rateLimiter := controller.NewCappedRateLimiter[cache.ObjectName](100*time.Millisecond, *maxRetryDelay)
	c := &fooController{
		kube:        kube,
		fooSource:   fooSource,
		foos:        listers.NewFooLister(foos.GetIndexer()),
		deployments: appslisters.NewDeploymentLister(deployments.GetIndexer()),
		queue:       workqueue.NewTypedRateLimitingQueue(rateLimiter),
	}
	defer c.queue.ShutDown()
	if err := errors.Join(onChange(foos, c.enqueue), onChange(deployments, c.enqueueOwner)); err != nil {
		return err
	}

	// Part 3: /healthz fails if no watch delivers the canary's writes for five intervals.
	watches := &canary.Canary{
		Leases:         kube.CoordinationV1().Leases(*leaseNamespace),
		Name:           "foo-controller-canary",
		Interval:       *canaryInterval,
		UnhealthyAfter: 5 * *canaryInterval,
	}
	mux := http.NewServeMux()
	mux.Handle("/healthz", canary.Healthz(canary.Check{Name: "watches", Check: watches.Check}))
	// Without these limits, any pod that can reach the port could exhaust the memory.
	server := &http.Server{Addr: *address, Handler: mux, MaxHeaderBytes: 4 << 10, ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
	go func() { klog.Exit(server.ListenAndServe()) }()

	mux.Handle("/metrics", promhttp.HandlerFor(prometheus.DefaultGatherer, promhttp.HandlerOpts{MaxRequestsInFlight: 5}))
	promauto.NewGaugeFunc(prometheus.GaugeOpts{Name: "foo_undecodable_objects", Help: "Number of Foos that cannot be decoded."},
		func() float64 { return float64(len(fooSource.Undecodable())) })

	// The informers start after the election, so a new leader never works from a stale cache.
	return whileLeading(ctx, kube, func(ctx context.Context) {
		go func() { utilruntime.Must(watches.Run(ctx)) }()
		go foos.RunWithContext(ctx)
		go deployments.RunWithContext(ctx)
		if cache.WaitForCacheSync(ctx.Done(), foos.HasSynced, deployments.HasSynced) {
			for range 2 {
				go c.runWorker(ctx)
			}
		}
	})
}

// whileLeading calls start when this process wins the leader election. It blocks until ctx is
// canceled or the Lease is lost. The Lease is left to expire, because a write may be in flight.
func whileLeading(ctx context.Context, kube kubernetes.Interface, start func(context.Context)) error {
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: *leaseNamespace, Name: "foo-controller"},
			Client:     kube.CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{Identity: string(uuid.NewUUID())},
		},
		LeaseDuration: 15 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks:     leaderelection.LeaderCallbacks{OnStartedLeading: start, OnStoppedLeading: func() {}},
	})
	if ctx.Err() == nil {
		return errors.New("lost the leader election")
	}
	return nil
}

// onChange calls handle for each object that is added, updated or deleted.
func onChange(i cache.SharedIndexInformer, handle func(metav1.Object)) error {
	unwrap := func(obj any) {
		if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
			obj = tombstone.Obj
		}
		if o, ok := obj.(metav1.Object); ok {
			handle(o)
		}
	}
	update := func(_, obj any) { unwrap(obj) }
	_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: unwrap, UpdateFunc: update, DeleteFunc: unwrap})
	return err
}

type fooController struct {
	kube        kubernetes.Interface
	fooSource   *informer.ListerWatcher
	foos        listers.FooLister
	deployments appslisters.DeploymentLister
	queue       workqueue.TypedRateLimitingInterface[cache.ObjectName]
}

func (c *fooController) enqueue(foo metav1.Object) { c.queue.Add(cache.MetaObjectToName(foo)) }

func (c *fooController) enqueueOwner(child metav1.Object) {
	if owner := metav1.GetControllerOf(child); owner != nil && owner.Kind == "Foo" {
		c.queue.Add(cache.NewObjectName(child.GetNamespace(), owner.Name))
	}
}

func (c *fooController) runWorker(ctx context.Context) {
	for key, shutdown := c.queue.Get(); !shutdown; key, shutdown = c.queue.Get() {
		if err := c.reconcile(ctx, key); err != nil {
			klog.FromContext(ctx).Error(err, "Reconcile failed", "key", key)
			c.queue.AddRateLimited(key)
		} else {
			c.queue.Forget(key)
		}
		c.queue.Done(key)
	}
}

// reconcile creates the Deployment of a Foo, and keeps its number of replicas up to date.
func (c *fooController) reconcile(ctx context.Context, key cache.ObjectName) error {
	if err, isUndecodable := c.fooSource.Undecodable()[key]; isUndecodable {
		return err // the lister would return an outdated version or NotFound
	}
	foo, err := c.foos.Foos(key.Namespace).Get(key.Name)
	if apierrors.IsNotFound(err) && !c.fooSource.Exists(key) {
		return nil // the Foo was deleted, and the garbage collector deletes its Deployment
	}
	if err != nil || foo.DeletionTimestamp != nil {
		return err
	}

	client := c.kube.AppsV1().Deployments(foo.Namespace)
	deployment, err := c.deployments.Deployments(foo.Namespace).Get(foo.Spec.DeploymentName)
	switch {
	case apierrors.IsNotFound(err):
		_, err = client.Create(ctx, newDeployment(foo), metav1.CreateOptions{})
	case err != nil:
		return err
	case !metav1.IsControlledBy(deployment, foo):
		return fmt.Errorf("this Foo does not own the Deployment %s: change spec.deploymentName", deployment.Name)
	case *deployment.Spec.Replicas != foo.Spec.Replicas:
		deployment = deployment.DeepCopy() // the original belongs to the cache
		deployment.Spec.Replicas = &foo.Spec.Replicas
		_, err = client.Update(ctx, deployment, metav1.UpdateOptions{})
	}
	return err
}

func newDeployment(foo *api.Foo) *appsv1.Deployment {
	labels := map[string]string{"example.com/foo": foo.Name}
	d := &appsv1.Deployment{}
	d.Name = foo.Spec.DeploymentName
	d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(foo, api.SchemeGroupVersion.WithKind("Foo"))}
	d.Spec.Replicas = &foo.Spec.Replicas
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	d.Spec.Template.Labels = labels
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "nginx", Image: "nginx"}}
	return d
}
