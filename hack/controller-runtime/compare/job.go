package main

import (
	"cmp"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg/draw"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/hack/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// compareJob takes each contender through the life of a WebApp controller.
func compareJob() {
	n := *webApps
	all := runJob(n, *rounds, "steadwatch,update,apply", func(o *operator, all results) {
		var latency time.Duration
		storm := o.measure("storm", n/2, func() { latency = o.editDuringStorm() })
		storm[editLatency] = latency.Seconds()
		all.add("storm", o.name, storm)
		all.add("idle", o.name, o.measure("idle", 0, func() { time.Sleep(*idle) }))
		o.verify(n, n/2+1)
	})
	all.print(fmt.Sprintf("%d WebApps; in the storm, a ConfigMap change rolls %d", n, n/2),
		[]string{"create", "restart", "storm", "idle"}, elapsed, clientCPU, serverCPU, peakRSS, requests, writes, editLatency)
}

// runJob measures, for each contender, one process that finds n new WebApps and a second one that finds them
// reconciled. morePhases continues with the second one. Each contender starts from the same snapshot of etcd.
func runJob(n, rounds int, defaultContenders string, morePhases func(*operator, results)) results {
	o, all := &operator{cluster: startCluster(), metricsAddress: freeAddress(), debugAddress: freeAddress()}, results{}
	defer o.Stop()
	defer func() { o.process.stop() }()
	snapshot := o.seedWebApps(n)
	for _, o.name = range slices.Repeat(strings.Split(cmp.Or(*contenders, defaultContenders), ","), rounds) {
		check(o.Restore(ctx, snapshot))
		must(o.client.PlatformV1alpha1().WebApps("").List(ctx, metav1.ListOptions{})) // waits for the watch cache
		all.add("create", o.name, o.measureStart("create", n))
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

// editDuringStorm changes the ConfigMap of team-0, and then the image of another team's WebApp. It returns how long
// that edit takes to reach the Deployment.
func (c *cluster) editDuringStorm() time.Duration {
	watch := must(c.kube.AppsV1().Deployments("team-1").Watch(ctx, metav1.SingleObject(metav1.ObjectMeta{Name: "app-0"})))
	defer watch.Stop()
	<-watch.ResultChan() // the current state
	must(c.kube.CoreV1().ConfigMaps("team-0").Patch(ctx, "config", types.MergePatchType,
		[]byte(`{"data": {"A": "2"}}`), metav1.PatchOptions{}))
	time.Sleep(200 * time.Millisecond) // lets the queue fill
	began := time.Now()
	must(c.client.PlatformV1alpha1().WebApps("team-1").Patch(ctx, "app-0", types.MergePatchType,
		[]byte(`{"spec": {"image": "web:2"}}`), metav1.PatchOptions{}))
	<-watch.ResultChan()
	return time.Since(began)
}

// verify checks that n WebApps have their children, finalizer and status, and counts the updates of Deployments.
func (c *cluster) verify(n, updates int) {
	type counts struct{ webApps, deployments, services, updates int }
	children := metav1.ListOptions{LabelSelector: "platform.tejo.dev/webapp"}
	got := counts{services: len(must(c.kube.CoreV1().Services("").List(ctx, children)).Items)}
	for _, d := range must(c.kube.AppsV1().Deployments("").List(ctx, children)).Items {
		got.deployments++
		got.updates += int(d.Generation) - 1
	}
	for _, app := range must(c.client.PlatformV1alpha1().WebApps("").List(ctx, metav1.ListOptions{})).Items {
		if len(app.Finalizers) > 0 && app.Status.ObservedGeneration == app.Generation {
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
}

func freeAddress() string { return "127.0.0.1:" + must(controlplane.FreePort()) }

// measureStart replaces the process with a new one, which has default flags except for its addresses and args.
func (o *operator) measureStart(phase string, n int, args ...string) row {
	command := map[string][]string{
		ours:     {"bin/controller", "--health-probe-bind-address=", "--debug-bind-address=" + o.debugAddress},
		"update": {"bin/peer"},
		"apply":  {"bin/peer", "--apply"},
	}[o.name]
	if command == nil {
		panic("-contenders: want steadwatch, update or apply")
	}
	args = slices.Concat(command[1:], args, []string{"--metrics-bind-address=" + o.metricsAddress})
	o.process.stop()
	o.process = nil
	r := o.measure(phase, n, func() { o.process = o.start(command[0], args...) })
	r[cpuPerApp] = 1000 * r[clientCPU] / float64(n)
	return r
}

// measure returns the cost of trigger, until the operator has done at least so many reconciles and its queue is empty.
// Requests are all that the client counts, those for Leases included.
func (o *operator) measure(phase string, reconciles int, trigger func()) row {
	if o.name == ours && *profiles != "" {
		stop := make(chan struct{})
		go o.profile(phase, stop)
		defer func() { stop <- struct{}{} }() // received after the current profile is complete
	}
	writesBefore, first := o.serverMetric(serverWrites), get(o.metricsAddress, "/metrics")
	var last []byte
	increase := func(series string) float64 { return sum(last, series) - sum(first, series) }

	before := o.usage(o.process)
	trigger()
	r := o.settle(o.process, func() bool {
		last = get(o.metricsAddress, "/metrics")
		return increase("workqueue_work_duration_seconds_count") >= float64(reconciles) && sum(last, "workqueue_depth") == 0
	}).since(before)
	r[requests], r[writes] = increase("rest_client_requests_total"), o.serverMetric(serverWrites)-writesBefore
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

// compareGrowth measures each contender once at each size, and plots the results.
func compareGrowth() {
	bySize := map[int]results{}
	for size := range strings.SplitSeq(*sizes, ",") {
		n := must(strconv.Atoi(size))
		bySize[n] = runJob(n, 1, "steadwatch,update", func(o *operator, all results) {
			o.verify(n, 0)
			if o.name == ours {
				all.add("relist", ours, row{peakRSS: o.relistPeakRSS(n)})
			}
		})
		bySize[n].print(size+" WebApps, one round", []string{"create", "restart", "relist"}, elapsed, cpuPerApp, peakRSS)
	}

	canvas := must(draw.NewFormattedCanvas(720, 460, strings.TrimPrefix(filepath.Ext(*plotFile), ".")))
	for y, phase := range []string{"create", "restart"} {
		for x, column := range []string{cpuPerApp, peakRSS} {
			plotGrowth(bySize, phase, column).Draw(draw.Tiles{Rows: 2, Cols: 2}.At(draw.New(canvas), x, y))
		}
	}
	file := must(os.Create(*plotFile))
	must(canvas.WriteTo(file))
	check(file.Close())
}

// relistPeakRSS starts the operator behind a proxy, which then fails every watch with 410 Gone. All informers relist at
// once, and again after each backoff.
func (o *operator) relistPeakRSS(n int) float64 {
	proxy, kubeconfig := must(faultproxy.Start(o.Config())), filepath.Join(o.Dir(), "proxy-kubeconfig")
	defer proxy.Close()
	defer func() { o.process.stop() }() // while the proxy is up
	check(o.WriteKubeconfig(kubeconfig, proxy.Config()))
	before := o.serverMetric(serverLists)
	o.measureStart("proxied", n, "--kubeconfig="+kubeconfig)
	synced := o.serverMetric(serverLists)
	proxy.Add(faultproxy.Rule{URL: "watch=true", Status: 410})
	return o.settle(o.process, func() bool { return o.serverMetric(serverLists)-synced >= synced-before })[peakRSS]
}

func plotGrowth(bySize map[int]results, phase, column string) *plot.Plot {
	labels := map[string]string{ours: "Steadwatch", "update": "controller-runtime", "apply": "controller-runtime, apply"}
	var lines []any
	counts := slices.Sorted(maps.Keys(bySize))
	for _, name := range slices.Sorted(maps.Keys(bySize[counts[0]][phase])) {
		var points plotter.XYs
		for _, n := range counts {
			points = append(points, plotter.XY{X: float64(n), Y: median(bySize[n][phase][name], column)})
		}
		lines = append(lines, labels[name], points)
	}
	p := plot.New()
	check(plotutil.AddLinePoints(p, lines...))
	p.Title.Text, p.X.Label.Text = phase+": "+column, "WebApps"
	p.X.Min, p.X.Max, p.Y.Min, p.Y.Max = 0, 1.1*p.X.Max, 0, 1.1*p.Y.Max
	p.Legend.Left = true // on the right, a viewer's wider font would run into the samples
	return p
}
