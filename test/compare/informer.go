package main

import (
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The kinds of objects that an informer caches, with the names that the tables use.
const (
	pods            = "Pods"
	transformedPods = "Pods with a Transform"
	customResources = "custom resources"
)

// compareInformers measures a process from its start until its informer has synced, and then one consistency check.
func compareInformers() {
	c := startCluster()
	syncs := results{}
	checks := results{}
	defer c.Stop()
	workqueue.ParallelizeUntil(ctx, 8, *objects, c.createPodAndRoute)
	kinds := []string{pods, transformedPods, customResources}
	for range *rounds {
		for _, kind := range kinds {
			for _, name := range []string{ours, "client-go"} {
				serverFirst := c.scrapeServer()
				before := c.usage(nil)
				p := c.start(os.Args[0], "run-informer", name, kind)
				defer p.stop() // in case of a panic
				if cached := must(p.stdout.ReadString('\n')); cached != fmt.Sprintln(*objects) {
					log.Panicf("%s: got %q cached objects, want %d", name, cached, *objects)
				}
				r := c.usage(p).since(before)
				r[clientAllocs], r[serverAllocs] = informerAllocations(p), allocations(serverFirst, c.scrapeServer())
				syncs.add(kind, name, r)
				if name == ours && kind != transformedPods {
					checks.add(kind, name, c.measureCheck(p))
				}
				p.stop()
			}
		}
	}
	// client-go streams its first list if the API server supports WatchList, and lists otherwise.
	watchList := sum(c.scrapeServer(), `kubernetes_feature_enabled\{name="WatchList"`) > 0
	title := fmt.Sprintf("First sync of %d objects, with WatchList=%t in the API server", *objects, watchList)
	syncs.print(title, kinds, elapsed, clientCPU, serverCPU, clientAllocs, serverAllocs, peakRSS)
	checks.print("One consistency check", kinds, elapsed, clientCPU, serverCPU, clientAllocs, serverAllocs, peakRSS, requests)
}

// measureCheck triggers one consistency check in the informer of p, and returns its cost.
func (c *cluster) measureCheck(p *process) sample {
	serverFirst := c.scrapeServer()
	var serverLast []byte
	c.settle(p, func() bool { return true }) // lets the garbage collection of the first sync finish
	allocsBefore := informerAllocations(p)
	before := c.usage(p)
	check(p.Process.Signal(syscall.SIGUSR1))
	r := c.settle(p, func() bool {
		serverLast = c.scrapeServer()
		return increase(serverFirst, serverLast, serverLists) > 0
	}).since(before)
	r[requests] = increase(serverFirst, serverLast, serverLists)
	r[clientAllocs], r[serverAllocs] = informerAllocations(p)-allocsBefore, allocations(serverFirst, serverLast)
	return r
}

// informerAllocations asks a process that executes runInformer how many millions of heap objects
// it has allocated since its start.
func informerAllocations(p *process) float64 {
	check(p.Process.Signal(syscall.SIGUSR2))
	var count float64
	must(fmt.Fscanln(p.stdout, &count))
	return count / 1e6
}

func (c *cluster) createPodAndRoute(i int) {
	meta := metav1.ObjectMeta{Name: fmt.Sprint("shop-", i), Labels: map[string]string{"team": "shop", "stage": "prod"}}
	container := corev1.Container{Name: "app", Image: "registry.example.com/web:1", Env: settings(30)}
	pod := &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{container}}}
	route := &v1alpha1.ApplicationRoute{ObjectMeta: meta, Spec: v1alpha1.ApplicationRouteSpec{
		Hostnames: []string{meta.Name + ".example.com"},
		Backends:  []v1alpha1.Backend{{Service: "shop", Port: 80}, {Service: "canary", Port: 80}},
	}}
	must(c.kube.CoreV1().Pods("default").Create(ctx, pod, metav1.CreateOptions{}))
	must(c.client.NetworkingV1alpha1().ApplicationRoutes("default").Create(ctx, route, metav1.CreateOptions{}))
}

// runInformer is the measured process. It prints the size of its cache once the cache has synced.
// After that, it checks the consistency of the cache on SIGUSR1, and prints its number of
// allocations on SIGUSR2. Both contenders have the namespace index, and keep managedFields unless
// the Transform drops them.
func runInformer(name, kind string) {
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	var i cache.SharedIndexInformer
	switch {
	case name == ours && kind == customResources:
		resource := v1alpha1.SchemeGroupVersion.WithResource("applicationroutes")
		i = must(informer.New[*v1alpha1.ApplicationRoute](config, resource, informer.Options{}))
	case name == ours:
		i = must(informer.New[*corev1.Pod](config, podResource, informer.Options{}))
	case kind == customResources:
		client := versioned.NewForConfigOrDie(config).NetworkingV1alpha1().RESTClient()
		source := cache.NewFilteredListWatchFromClient(client, "applicationroutes", "", func(*metav1.ListOptions) {})
		i = cache.NewSharedIndexInformer(source, &v1alpha1.ApplicationRoute{}, 0, indexers)
	default:
		i = coreinformers.NewPodInformer(kubernetes.NewForConfigOrDie(config), "", 0, indexers)
	}
	if kind == transformedPods {
		check(i.SetTransform(func(o any) (any, error) {
			o.(*corev1.Pod).ManagedFields, o.(*corev1.Pod).Spec.Containers = nil, nil
			return o, nil
		}))
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGUSR2)
	go i.RunWithContext(ctx)
	<-i.HasSyncedChecker().Done()
	fmt.Println(len(i.GetStore().ListKeys()))
	for received := range signals {
		switch received {
		case syscall.SIGUSR1:
			i.(*informer.Informer).CheckConsistency()
		case syscall.SIGUSR2:
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			fmt.Println(stats.Mallocs)
		}
	}
}
