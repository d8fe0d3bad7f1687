package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

// compareShards reconciles the same objects with three shards, and with one process that ignores the shard label.
func compareShards() {
	c := startCluster()
	all := results{}
	shards := []string{"a", "b", "c"}
	defer c.Stop()
	n := len(shards) * *shardSize
	for i := range n {
		meta := metav1.ObjectMeta{
			Name:   fmt.Sprint(i),
			Labels: map[string]string{apis.ShardLabel: shards[i%len(shards)]},
		}
		must(c.kube.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{ObjectMeta: meta}, metav1.CreateOptions{}))
	}
	for range *rounds {
		all.add("from process start", ours, c.measureShards(n, shards...))
		all.add("from process start", "unsharded", c.measureShards(n, "*"))
	}
	all.print("Three shards, with a Reconcile that waits 100 ms", []string{"from process start"}, throughput)
}

// measureShards starts one process for each shard, and returns the throughput until the processes
// have reconciled all n objects.
func (c *cluster) measureShards(n int, shards ...string) sample {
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
	return sample{throughput: float64(n) / time.Since(began).Seconds()}
}

// runShard is the measured process. It prints each key that it has reconciled.
func runShard(shard string) {
	o := manager.NewOptions("compare", new(flag.FlagSet))
	o.Shard, o.Namespaces = shard, []string{"default"}
	o.HealthAddress = ""
	o.MetricsAddress = ""
	o.DebugAddress = ""
	m, resource := must(manager.New(o)), corev1.SchemeGroupVersion.WithResource("configmaps")
	setUp := func(scope *shared.Scope, q *controller.Queue) (manager.Controller, error) {
		configMaps := shared.Namespaced[*corev1.ConfigMap](scope, resource, shared.Options{Sharded: true})
		configMaps.AddEventHandler(q.EnqueueSelf())
		return manager.Controller{Primary: configMaps, Reconcile: func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			time.Sleep(100 * time.Millisecond)
			fmt.Println(key)
			return controller.Result{}, nil
		}}, nil
	}
	check(m.Add(ctx, "wait", controller.Options{}, setUp))
	log.Fatal("stopped: ", m.Run(ctx))
}
