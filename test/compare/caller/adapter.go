package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
)

// callAdapter measures a cache of controller-runtime that uses our informer for size ConfigMaps.
func callAdapter(random *rand.Rand, size, rounds int) {
	config, namespace := connect()
	configMaps := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(namespace)
	var seeded []*corev1.ConfigMap
	for n := range size {
		seeded = append(seeded, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("config-", n)}, Data: randomData(random)})
	}
	workqueue.ParallelizeUntil(ctx, 8, size, func(n int) { must(configMaps.Create(ctx, seeded[n], metav1.CreateOptions{})) })

	for range rounds {
		running, stop := context.WithCancel(ctx)
		stopped := make(chan error, 1)
		c := must(cache.New(config, cache.Options{
			DefaultNamespaces: map[string]cache.Config{namespace: {}},
			NewInformer:       adapter.NewInformerFunc(config, adapter.CacheOptions{}),
		}))
		measure("the adapter, first sync", 1, func(int) {
			must(c.GetInformer(ctx, &corev1.ConfigMap{}))
			go func() { stopped <- c.Start(running) }()
			c.WaitForCacheSync(ctx)
		})
		measure("the adapter, `Get`", 20_000, func(n int) {
			check(c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: seeded[n%size].Name}, &corev1.ConfigMap{}))
		})
		measure("the adapter, `List`", 200_000/size, func(int) {
			var list corev1.ConfigMapList
			if check(c.List(ctx, &list, client.InNamespace(namespace))); len(list.Items) != size {
				log.Panicf("got %d ConfigMaps, want %d", len(list.Items), size)
			}
		})
		stop()
		check(<-stopped)
	}
}
