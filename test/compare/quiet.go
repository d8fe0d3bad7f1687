package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// compareQuietPods measures what the first sync costs the API server if the kind has not changed since the last compaction.
// The watch cache has then dropped its snapshots, so every page of a list but the first comes from etcd.
func compareQuietPods() {
	c, r := startClusterWith(controlplane.Config{ExtraAPIServerArgs: []string{"--etcd-compaction-interval=10s"}}), results{}
	defer c.Stop()
	model := c.createModelPod(simplePod())
	workqueue.ParallelizeUntil(ctx, 4, *objects, func(n int) { c.storePod(model, n) })
	c.waitUntilPagesComeFromEtcd()
	for range *rounds {
		for _, name := range []string{ours, "client-go"} {
			serverFirst := c.scrapeServer()
			before := c.usage(nil)
			p := c.start(os.Args[0], "run-informer", name, pods)
			defer p.stop() // in case of a panic
			if cached := must(p.stdout.ReadString('\n')); cached != fmt.Sprintln(*objects) {
				log.Panicf("%s: got %q cached objects, want %d", name, cached, *objects)
			}
			measured, serverLast := c.usage(p).since(before), c.scrapeServer()
			measured[serverAllocs] = allocations(serverFirst, serverLast)
			measured[serverBytes] = increase(serverFirst, serverLast, "go_memstats_alloc_bytes_total") / 1e6
			measured[etcdObjects] = podsFromEtcd(serverFirst, serverLast)
			// The contenders are exempt, but the API server still estimates their seats. Its own requests count too.
			measured[seats] = increase(serverFirst, serverLast, "apiserver_flowcontrol_work_estimated_seats_sum")
			r.add(pods, name, measured)
			p.stop()
		}
	}
	title := fmt.Sprintf("First sync of %d Pods that have not changed since a compaction", *objects)
	r.print(title, []string{pods}, elapsed, serverCPU, serverAllocs, serverBytes, etcdObjects, seats)
	c.startTenAtOnce()
}

// startTenAtOnce syncs ten of our informers at once, as a service account, which API Priority and Fairness does not exempt.
func (c *cluster) startTenAtOnce() {
	check(c.Apply(ctx, []byte(`
{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader, namespace: default}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: reader, namespace: default}]`)))
	config := must(c.ServiceAccountConfig(ctx, "default", "reader"))
	running, stop := context.WithCancel(ctx)
	defer stop()

	before := c.scrapeServer()
	var informers []*informer.Informer
	for range 10 {
		i := must(informer.New[*corev1.Pod](config, corev1.SchemeGroupVersion.WithResource("pods"), informer.Options{Fields: podFields}))
		go i.RunWithContext(running)
		informers = append(informers, i)
	}
	informer.WaitForCacheSync(running, informers...)
	after := c.scrapeServer()

	count := func(name string) float64 {
		return increase(before, after, "apiserver_flowcontrol_"+name+`.*priority_level="workload-low"`)
	}
	measured := sample{
		requests: count("dispatched_requests_total"), etcdObjects: podsFromEtcd(before, after),
		queued: count("request_dispatch_no_accommodation_total") + count("rejected_requests_total"),
	}
	if measured[requests] < 10 {
		log.Panicf("got %v requests in the priority level of service accounts, want at least 10", measured[requests])
	}
	r := results{}
	r.add(pods, ours, measured)
	r.print("Ten first syncs of these Pods at once", []string{pods}, requests, queued, etcdObjects)
}

// waitUntilPagesComeFromEtcd also proves that podsFromEtcd can see such pages.
func (c *cluster) waitUntilPagesComeFromEtcd() {
	for range 60 {
		time.Sleep(5 * time.Second)
		before := c.scrapeServer()
		first := must(c.kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{Limit: 1}))
		must(c.kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{Limit: 1, Continue: first.Continue}))
		if podsFromEtcd(before, c.scrapeServer()) > 0 {
			return
		}
	}
	panic("the second page of a list does not come from etcd")
}

// podsFromEtcd returns how many Pods the API server has listed from etcd between two scrapes. Newer API servers count the
// watch cache under the same name.
func podsFromEtcd(before, after []byte) float64 {
	const fetched = `apiserver_storage_list_fetched_objects_total.*resource="pods"`
	return increase(before, after, fetched) - increase(before, after, fetched+`.*storage="watchcache"`)
}
