package main

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// compareJob measures each WebApp controller in four phases: creating all children, restarting,
// handling a ConfigMap change that causes a rollout of half of the WebApps, and being idle.
func compareJob() {
	n := *webApps
	all := runJob(n, *rounds, "steadwatch,update,apply", func(o *operator, all results) {
		var waited, latency time.Duration
		rollout := o.measure("rollout", n/2, func() {
			waited = o.startRollout()
			latency = o.editDuringRollout()
		})
		rollout[elapsed] -= waited.Seconds()
		rollout[rolloutWait] = waited.Seconds()
		rollout[editLatency] = latency.Seconds()
		all.add("rollout", o.name, rollout)
		quiet := o.measure("idle", 0, func() { time.Sleep(*idle) })
		// The allocations of an idle process are mostly caused by the scrape that counts them.
		delete(quiet, clientAllocs)
		delete(quiet, serverAllocs)
		all.add("idle", o.name, quiet)
		o.verify(n, n/2+1) // the rollout, and the one edit
	})
	all.print(fmt.Sprintf("%d WebApps; a ConfigMap change causes a rollout of %d of them", n, n/2),
		[]string{"create", "restart", "rollout", "idle"},
		rolloutWait, elapsed, clientCPU, serverCPU, clientAllocs, serverAllocs, peakRSS, requests, writes, editLatency)
}

// runJob measures two processes for each contender. The first process finds n new WebApps, and the
// second process finds them already reconciled. runJob then calls morePhases while the second
// process is still running. Each contender starts from the same snapshot of etcd.
func runJob(n, rounds int, defaultContenders string, morePhases func(*operator, results)) results {
	o, all := &operator{cluster: startCluster(), metricsAddress: freeAddress(), debugAddress: freeAddress()}, results{}
	defer o.Stop()
	defer func() { o.process.stop() }()
	snapshot := o.seedWebApps(n)
	names := strings.Split(cmp.Or(*contenders, defaultContenders), ",")
	for _, name := range slices.Repeat(names, rounds) {
		o.name = name
		check(o.Restore(ctx, snapshot))
		must(o.client.PlatformV1alpha1().WebApps("").List(ctx, metav1.ListOptions{})) // waits for the watch cache
		all.add("create", o.name, o.measureStart("create", n))
		o.verifyPodSpec()
		all.add("restart", o.name, o.measureStart("restart", n))
		morePhases(o, all)
		o.process.stop()
	}
	return all
}

// seedWebApps creates n WebApps and returns a snapshot of etcd. Half of them are in team-0, and the others in 19 more
// namespaces. Each namespace has one ConfigMap.
func (c *cluster) seedWebApps(n int) (snapshot string) {
	for i := range 20 {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("team-", i)}}
		config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "config"}, Data: map[string]string{"A": "1"}}
		must(c.kube.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{}))
		must(c.kube.CoreV1().ConfigMaps(namespace.Name).Create(ctx, config, metav1.CreateOptions{}))
	}
	workqueue.ParallelizeUntil(ctx, 8, n, func(i int) {
		namespace := "team-0"
		if i%2 == 0 {
			namespace = fmt.Sprint("team-", 1+i%19)
		}
		must(c.client.PlatformV1alpha1().WebApps(namespace).Create(ctx, &v1alpha1.WebApp{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("app-", i)},
			Spec:       v1alpha1.WebAppSpec{Image: "web:1", Replicas: new(int32(2)), Port: 8080, ConfigRef: "config"},
		}, metav1.CreateOptions{}))
	})
	return must(c.Snapshot(ctx))
}

// startRollout changes the ConfigMap of team-0, and returns how long it takes until the first Deployment changes.
// Steadwatch waits on purpose, in case a WebApp is edited too.
func (c *cluster) startRollout() time.Duration {
	deployments := c.kube.AppsV1().Deployments("team-0")
	current := must(deployments.List(ctx, metav1.ListOptions{Limit: 1})).ResourceVersion
	watch := must(deployments.Watch(ctx, metav1.ListOptions{ResourceVersion: current}))
	defer watch.Stop()
	began := time.Now()
	must(c.kube.CoreV1().ConfigMaps("team-0").Patch(ctx, "config", types.MergePatchType,
		[]byte(`{"data": {"A": "2"}}`), metav1.PatchOptions{}))
	<-watch.ResultChan()
	return time.Since(began)
}

// editDuringRollout changes the image of a WebApp that the rollout does not concern. It returns how long that edit
// takes to reach the Deployment.
func (c *cluster) editDuringRollout() time.Duration {
	watch := must(c.kube.AppsV1().Deployments("team-1").Watch(ctx, metav1.SingleObject(metav1.ObjectMeta{Name: "app-0"})))
	defer watch.Stop()
	<-watch.ResultChan()               // the current state
	time.Sleep(200 * time.Millisecond) // lets the queue fill
	began := time.Now()
	must(c.client.PlatformV1alpha1().WebApps("team-1").Patch(ctx, "app-0", types.MergePatchType,
		[]byte(`{"spec": {"image": "web:2"}}`), metav1.PatchOptions{}))
	<-watch.ResultChan()
	return time.Since(began)
}

// verify panics unless n WebApps have their children and status, and the Deployments
// were updated the given number of times in total.
func (c *cluster) verify(n, updates int) {
	type counts struct{ webApps, deployments, services, updates int }
	children := metav1.ListOptions{LabelSelector: "platform.tejo.dev/webapp"}
	got := counts{services: len(must(c.kube.CoreV1().Services("").List(ctx, children)).Items)}
	for _, d := range must(c.kube.AppsV1().Deployments("").List(ctx, children)).Items {
		got.deployments++
		got.updates += int(d.Generation) - 1
	}
	for _, app := range must(c.client.PlatformV1alpha1().WebApps("").List(ctx, metav1.ListOptions{})).Items {
		if app.Status.ObservedGeneration == app.Generation {
			got.webApps++
		}
	}
	if want := (counts{n, n, n, updates}); got != want {
		log.Panicf("the contender has reconciled %+v, want %+v", got, want)
	}
}

// operator is a WebApp controller under measurement: our binary, or the peer in one of its modes.
type operator struct {
	*cluster
	process                      *process // the latest one
	name                         string
	metricsAddress, debugAddress string
	firstPodSpec                 *corev1.PodSpec // what the first contender wrote for one WebApp
}

// verifyPodSpec checks that the current contender has written the same pod spec as the first
// contender did. Otherwise the contenders would not cause the same work in the API server.
func (o *operator) verifyPodSpec() {
	spec := &must(o.kube.AppsV1().Deployments("team-1").Get(ctx, "app-0", metav1.GetOptions{})).Spec.Template.Spec
	if o.firstPodSpec == nil {
		o.firstPodSpec = spec
	}
	if !equality.Semantic.DeepEqual(o.firstPodSpec, spec) {
		log.Panicf("the pod spec of %s differs from the first contender's:\n%s", o.name, diff.Diff(o.firstPodSpec, spec))
	}
}

func freeAddress() string { return "127.0.0.1:" + must(controlplane.FreePort()) }

// command returns the program and the arguments that run the current contender.
func (o *operator) command() (program string, args []string) {
	switch o.name {
	case ours:
		return "bin/controller", []string{"--health-probe-bind-address=", "--debug-bind-address=" + o.debugAddress}
	case "update":
		return "bin/peer", nil
	case "apply":
		return "bin/peer", []string{"--apply"}
	}
	panic("-contenders: want steadwatch, update or apply")
}

// measureStart replaces the operator's process with a new process, and measures it until it has
// reconciled n WebApps. The process uses default flags, except for its addresses and args.
func (o *operator) measureStart(phase string, n int, args ...string) sample {
	program, ownArgs := o.command()
	args = slices.Concat(ownArgs, args, []string{"--metrics-bind-address=" + o.metricsAddress})
	o.process.stop()
	o.process = nil // so that the CPU time counts from zero
	r := o.measure(phase, n, func() { o.process = o.start(program, args...) })
	r[cpuPerApp] = 1000 * r[clientCPU] / float64(n)
	return r
}

// measure calls trigger, and returns the cost until the operator has done at least the given number
// of reconciles and its queue is empty. The request count comes from the client's metrics, and
// includes requests for Leases.
func (o *operator) measure(phase string, reconciles int, trigger func()) sample {
	if o.name == ours && *profiles != "" {
		stop := make(chan struct{})
		go o.profile(phase, stop)
		defer func() { stop <- struct{}{} }() // received after the current profile is complete
	}
	serverFirst, first := o.scrapeServer(), get(o.metricsAddress, "/metrics")
	var last []byte

	before := o.usage(o.process)
	trigger()
	r := o.settle(o.process, func() bool {
		last = get(o.metricsAddress, "/metrics")
		return increase(first, last, "workqueue_work_duration_seconds_count") >= float64(reconciles) && sum(last, "workqueue_depth") == 0
	}).since(before)
	serverLast := o.scrapeServer()
	r[requests] = increase(first, last, "rest_client_requests_total")
	r[writes] = increase(serverFirst, serverLast, serverWrites)
	r[clientAllocs], r[serverAllocs] = allocations(first, last), allocations(serverFirst, serverLast)
	return r
}

// profile saves a CPU and a heap profile every 3 seconds, because the endpoint needs a duration in advance. pprof merges
// them: go tool pprof DIR/create-*.cpu.
func (o *operator) profile(phase string, stop <-chan struct{}) {
	check(os.MkdirAll(*profiles, 0o755))
	wait.Until(func() {
		if cpu := get(o.debugAddress, "/debug/pprof/profile?seconds=3"); cpu != nil {
			name := fmt.Sprintf("%s/%s-%d", *profiles, phase, time.Now().Unix())
			check(os.WriteFile(name+".cpu", cpu, 0o644))
			check(os.WriteFile(name+".heap", get(o.debugAddress, "/debug/pprof/heap"), 0o644))
		}
	}, 5*time.Millisecond, stop)
}
