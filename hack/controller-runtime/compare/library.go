package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

const pods, transformedPods, customResources = "Pods", "Pods with a Transform", "custom resources"

// compareInformers measures a process from its start until its informer has synced, and then one consistency check.
func compareInformers() {
	c, syncs, checks := startCluster(), results{}, results{}
	defer c.Stop()
	workqueue.ParallelizeUntil(ctx, 8, *objects, c.createPodAndRoute)
	kinds := []string{pods, transformedPods, customResources}
	for range *rounds {
		for _, kind := range kinds {
			for _, name := range []string{ours, "client-go"} {
				before := c.usage(nil)
				p := c.start(os.Args[0], "run-informer", name, kind)
				defer p.stop()
				if cached := must(p.stdout.ReadString('\n')); cached != fmt.Sprintln(*objects) {
					log.Panicf("want %d objects, %s has cached %s", *objects, name, cached)
				}
				syncs.add(kind, name, c.usage(p).since(before))
				if name == ours && kind != transformedPods {
					checks.add(kind, name, c.measureCheck(p))
				}
				p.stop()
			}
		}
	}
	syncs.print(fmt.Sprintf("First sync of %d objects", *objects), kinds, elapsed, clientCPU, serverCPU, peakRSS)
	checks.print("One consistency check", kinds, elapsed, clientCPU, serverCPU, peakRSS, requests)
}

func (c *cluster) measureCheck(p *process) row {
	lists := c.serverMetric(serverLists)
	c.settle(p, func() bool { return true }) // lets the garbage collection of the first sync finish
	before := c.usage(p)
	check(p.Process.Signal(syscall.SIGUSR1))
	r := c.settle(p, func() bool { return c.serverMetric(serverLists) > lists }).since(before)
	r[requests] = c.serverMetric(serverLists) - lists
	return r
}

func (c *cluster) createPodAndRoute(i int) {
	meta := metav1.ObjectMeta{Name: fmt.Sprint("shop-", i), Labels: map[string]string{"team": "shop", "stage": "prod"}}
	container := corev1.Container{Name: "app", Image: "registry.example.com/web:1"}
	for n := range 30 {
		container.Env = append(container.Env, corev1.EnvVar{Name: fmt.Sprint("SETTING_", n), Value: strings.Repeat("v", 40)})
	}
	pod := &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{container}}}
	route := &v1alpha1.ApplicationRoute{ObjectMeta: meta, Spec: v1alpha1.ApplicationRouteSpec{
		Hostnames: []string{meta.Name + ".example.com"},
		Backends:  []v1alpha1.Backend{{Service: "shop", Port: 80}, {Service: "canary", Port: 80}},
	}}
	must(c.kube.CoreV1().Pods("default").Create(ctx, pod, metav1.CreateOptions{}))
	must(c.client.NetworkingV1alpha1().ApplicationRoutes("default").Create(ctx, route, metav1.CreateOptions{}))
}

// runInformer is the measured process. It prints the size of its cache once that has synced, and checks its consistency
// on SIGUSR1. Both contenders have the namespace index, and keep managedFields unless the Transform drops them.
func runInformer() {
	name, kind := flag.Arg(1), flag.Arg(2)
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	var i cache.SharedIndexInformer
	switch {
	case name == ours && kind == customResources:
		resource := v1alpha1.SchemeGroupVersion.WithResource("applicationroutes")
		i = must(informer.New[*v1alpha1.ApplicationRoute](config, resource, informer.Options{}))
	case name == ours:
		i = must(informer.New[*corev1.Pod](config, corev1.SchemeGroupVersion.WithResource("pods"), informer.Options{}))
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
	signal.Notify(signals, syscall.SIGUSR1)
	go i.RunWithContext(ctx)
	<-i.HasSyncedChecker().Done()
	fmt.Println(len(i.GetStore().ListKeys()))
	for range signals {
		i.(*informer.Informer).CheckConsistency()
	}
}

// compareShards reconciles the same objects with three shards, and with one process that ignores the shard label.
func compareShards() {
	c, all, shards := startCluster(), results{}, []string{"a", "b", "c"}
	defer c.Stop()
	n := len(shards) * *shardSize
	for i := range n {
		meta := metav1.ObjectMeta{Name: fmt.Sprint(i), Labels: map[string]string{informer.ShardLabel: shards[i%len(shards)]}}
		must(c.kube.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{ObjectMeta: meta}, metav1.CreateOptions{}))
	}
	for range *rounds {
		all.add("from process start", ours, c.measureShards(n, shards...))
		all.add("from process start", "unsharded", c.measureShards(n, "*"))
	}
	all.print("Three shards, with a Reconcile that waits 100 ms", []string{"from process start"}, throughput)
}

// measureShards measures from the start of the processes until each has reconciled its share of n objects.
func (c *cluster) measureShards(n int, shards ...string) row {
	began, reconciled := time.Now(), map[string]bool{}
	processes := make([]*process, len(shards))
	for i, shard := range shards {
		processes[i] = c.start(os.Args[0], "run-shard", shard)
		defer processes[i].stop()
	}
	for i := range n {
		reconciled[must(processes[i%len(shards)].stdout.ReadString('\n'))] = true
	}
	if len(reconciled) != n {
		log.Panicf("%d reconciles covered only %d objects", n, len(reconciled))
	}
	return row{throughput: float64(n) / time.Since(began).Seconds()}
}

// runShard is the measured process. It prints each key that it has reconciled.
func runShard() {
	o := manager.NewOptions("compare", new(flag.FlagSet))
	o.Shard, o.Namespaces = flag.Arg(1), []string{"default"}
	o.HealthAddress, o.MetricsAddress, o.DebugAddress = "", "", ""
	m, resource := must(manager.New(o)), corev1.SchemeGroupVersion.WithResource("configmaps")
	setUp := func(scope *informer.Scope, q *controller.Queue) (manager.Primary, controller.ReconcileFunc) {
		configMaps := informer.Namespaced[*corev1.ConfigMap](scope, resource, informer.Options{Sharded: true})
		configMaps.AddEventHandler(q.EnqueueSelf())
		return configMaps, func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			time.Sleep(100 * time.Millisecond)
			fmt.Println(key)
			return controller.Result{}, nil
		}
	}
	check(m.Add(ctx, "wait", controller.Options{}, setUp))
	log.Fatal("stopped: ", m.Run(ctx))
}
