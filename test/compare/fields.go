package main

import (
	"crypto/sha256"
	"fmt"
	"log"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// These contenders are our informer with other options than Fields.
const (
	wholePods     = "whole Pods"
	withTransform = "Transform"
	metadataOnly  = "metadata only"
	withSelector  = "selector"
)

// podFields lists what a controller needs to track the ready Pods of each node.
var podFields = []string{"spec.nodeName", "status.phase", "status.conditions", "status.podIPs"}

// keepPodFields is the transform that is equivalent to podFields.
func keepPodFields(o informer.Object) {
	pod := o.(*corev1.Pod)
	pod.Annotations, pod.ManagedFields = nil, nil
	pod.Spec = corev1.PodSpec{NodeName: pod.Spec.NodeName}
	pod.Status = corev1.PodStatus{Phase: pod.Status.Phase, Conditions: pod.Status.Conditions, PodIPs: pod.Status.PodIPs}
}

// compareFields measures the first sync and the heap of an informer with the option Fields. Its peer is client-go's informer
// with the equivalent transform. The remaining contenders show the other ways to make a cache smaller.
func compareFields() {
	r := results{}
	phases := []string{
		r.addCacheSizes("realistic", realisticPod(), ours, "client-go", wholePods, withTransform, metadataOnly, withSelector),
		r.addCacheSizes("simple", simplePod(), ours, "client-go", wholePods),
	}
	r.print(fmt.Sprintf("First sync of %d Pods with Fields", *objects), phases, elapsed, clientCPU, liveHeap, peakRSS)
}

// addCacheSizes measures the named contenders on copies of pod, and returns the title of the phase.
func (r results) addCacheSizes(adjective string, pod *corev1.Pod, names ...string) (title string) {
	c := startCluster()
	defer c.Stop()
	model := c.createModelPod(pod)
	workqueue.ParallelizeUntil(ctx, 4, *objects, func(n int) {
		labeled := *model
		labeled.Labels = labels.Merge(model.Labels, labels.Set{"team": fmt.Sprint("team-", n%10)})
		c.storePod(&labeled, n)
	})
	// This list returns when the API server's watch cache has all Pods.
	must(c.kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "team=none"}))
	title = fmt.Sprintf("%s Pods of %.1f KB", adjective, float64(model.Size())/1000)
	for range *rounds {
		digests := map[string]string{}
		for _, name := range names {
			before := c.usage(nil)
			p := c.start(os.Args[0], "run-fields", name)
			defer p.stop() // in case of a panic
			must(p.stdout.ReadString('\n'))
			measured := c.usage(p).since(before)
			check(p.Process.Signal(syscall.SIGUSR1))
			var heap float64
			var digest string
			must(fmt.Fscanln(p.stdout, &heap, &digest))
			measured[liveHeap], digests[name] = heap/(1<<20), digest
			r.add(title, name, measured)
			p.stop()
		}
		if digests[ours] != digests["client-go"] {
			log.Panic("the cache with Fields differs from client-go's cache with the transform")
		}
	}
	return title
}

// runFields is the measured process. It prints a line when its cache has synced. On SIGUSR1, it prints the size of its live
// heap in bytes, and a digest of the cached objects.
func runFields(name string) {
	measure := make(chan os.Signal, 1)
	signal.Notify(measure, syscall.SIGUSR1)
	pods := newFieldsContender(name, must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))))
	go pods.RunWithContext(ctx)
	<-pods.HasSyncedChecker().Done()
	fmt.Println("synced")

	<-measure
	runtime.GC()
	runtime.GC() // the first collection only moves the content of each sync.Pool aside
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	digest := sha256.New()
	for _, key := range slices.Sorted(slices.Values(pods.GetStore().ListKeys())) {
		o, _, err := pods.GetStore().GetByKey(key)
		check(err)
		o.(metav1.Object).SetGenerateName("") // Fields replaces it with a mark
		digest.Write(must(o.(interface{ Marshal() ([]byte, error) }).Marshal()))
	}
	fmt.Printf("%d %x\n", stats.HeapAlloc, digest.Sum(nil))
}

func newFieldsContender(name string, config *rest.Config) cache.SharedIndexInformer {
	switch name {
	case "client-go":
		return newClientGoPodInformer(config, keepPodFields)
	case metadataOnly:
		o := informer.Options{Transform: informer.StripManagedFields}
		return must(informer.New[*metav1.PartialObjectMetadata](config, podResource, o))
	}
	options := map[string]informer.Options{
		ours:          {Fields: podFields},
		wholePods:     {},
		withTransform: {Transform: keepPodFields},
		withSelector:  {LabelSelector: "team=team-0"},
	}
	return must(informer.New[*corev1.Pod](config, podResource, options[name]))
}

// newClientGoPodInformer returns client-go's informer, with the namespace index that ours always has.
func newClientGoPodInformer(config *rest.Config, transform func(informer.Object)) cache.SharedIndexInformer {
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	pods := coreinformers.NewPodInformer(kubernetes.NewForConfigOrDie(config), "", 0, indexers)
	check(pods.SetTransform(func(pod any) (any, error) {
		transform(pod.(*corev1.Pod))
		return pod, nil
	}))
	return pods
}
