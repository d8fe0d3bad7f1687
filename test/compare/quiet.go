package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// compareQuietPods measures what the first sync costs the API server if the kind has not changed since the last compaction.
// The watch cache has then dropped its snapshots, so every page of a list but the first comes from etcd.
func compareQuietPods() {
	// The API server estimates the seats of a list from the number of objects, which it counts only once a minute by default.
	flags := []string{"--etcd-compaction-interval=10s", "--etcd-count-metric-poll-period=2s"}
	c, r := startClusterWith(controlplane.Config{ExtraAPIServerArgs: flags}), results{}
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
	c.compareTenAtOnce()
}

// compareTenAtOnce syncs ten informers at once, as a service account, which API Priority and Fairness does not exempt.
func (c *cluster) compareTenAtOnce() {
	check(c.Apply(ctx, []byte(`
{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader, namespace: default}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: reader, namespace: default}]`)))
	config := must(c.ServiceAccountConfig(ctx, "default", "reader"))
	r := results{}
	for range *rounds {
		// client-go goes first, because a contender that waits for seats raises the limit for the next contender.
		for _, name := range []string{"client-go", ours} {
			r.add(pods, name, c.syncTenAtOnce(name, config))
		}
	}
	r.print("Ten first syncs of these Pods at once", []string{pods}, elapsed, seatLimit, queued, queueTime, rejected, etcdObjects)
}

func (c *cluster) syncTenAtOnce(name string, config *rest.Config) sample {
	const priorityLevel = `.*priority_level="workload-low"`
	running, stop := context.WithCancel(ctx)
	defer stop()

	before, start := c.scrapeServer(), time.Now()
	var informers []cache.DoneChecker
	for range 10 {
		var i cache.SharedIndexInformer
		if name == ours {
			i = must(informer.New[*corev1.Pod](config, podResource, informer.Options{}))
		} else {
			i = coreinformers.NewPodInformer(kubernetes.NewForConfigOrDie(config), "", 0, nil)
		}
		check(i.SetTransform(func(o any) (any, error) { // ten caches of whole Pods need too much memory
			keepPodFields(o.(*corev1.Pod))
			return o, nil
		}))
		go i.RunWithContext(running)
		informers = append(informers, i.HasSyncedChecker())
	}
	cache.WaitFor(running, "", informers...)
	took, after := time.Since(start), c.scrapeServer()

	count := func(metric string) float64 {
		return increase(before, after, "apiserver_flowcontrol_"+metric+priorityLevel)
	}
	if dispatched := count("dispatched_requests_total"); dispatched < 10 {
		log.Panicf("got %v requests in the priority level of service accounts, want at least 10", dispatched)
	}
	return sample{
		elapsed: took.Seconds(),
		// An idle priority level lends most of its seats to others, and gets them back only when it has needed them.
		seatLimit:   sum(before, "apiserver_flowcontrol_current_limit_seats"+priorityLevel),
		queued:      count("request_dispatch_no_accommodation_total"),
		queueTime:   count("request_wait_duration_seconds_sum"),
		rejected:    count("rejected_requests_total"),
		etcdObjects: podsFromEtcd(before, after),
	}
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
