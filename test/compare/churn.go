package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
)

// listerWatcher names the contender that runs our ListerWatcher under client-go's informer.
const listerWatcher = "ListerWatcher"

// sentAnnotation holds the time at which a version of a Pod was written.
const sentAnnotation = "sent"

// churnFault is what happens to a contender after its first sync.
type churnFault struct {
	title string

	watchDelay time.Duration
	// linkLoad is the rate of the changes, as a share of the link's bandwidth. 0 means no limit.
	linkLoad float64
	// rejectFor is how long new requests get a 429, starting after one minute.
	rejectFor time.Duration
	// checks and confirmations are started at even intervals. Only our informer has them.
	checks, confirmations int
}

var churnFaults = map[string]churnFault{
	"none":    {title: "no fault"},
	"check":   {title: "one consistency check", checks: 1},
	"late":    {title: "watches are 15 s late, and one check", watchDelay: 15 * time.Second, checks: 1},
	"later":   {title: "watches are 45 s late", watchDelay: 45 * time.Second},
	"narrow":  {title: "the changes use 63 % of the link, and one check", linkLoad: 0.63, checks: 1},
	"slow":    {title: "the link is 12 % too slow", linkLoad: 1 / 0.88},
	"confirm": {title: "ten confirmations", confirmations: 10},
	"429":     {title: "429 for 3 minutes", rejectFor: 3 * time.Minute},
}

// churnRun is one contender under one fault.
type churnRun struct {
	*process
	name, fault string
	synced      sample // the usage when the changes start
}

// compareChurn measures informers on Pods that keep changing. All contenders run at the same time,
// so that they see the same changes.
func compareChurn() {
	c := startCluster()
	defer c.Stop()
	model := c.createModelPod(simplePod())
	workqueue.ParallelizeUntil(ctx, 4, *objects, func(n int) { c.storePod(model, n) })
	// An event adds a resourceVersion, an annotation and an envelope to the model.
	bytesPerSecond := float64(model.Size()+100) * *changeRate

	var runs []*churnRun
	var titles []string
	for fault := range strings.SplitSeq(*faults, ",") {
		if churnFaults[fault].title == "" {
			log.Panicf("-faults: unknown fault %q: want any of %q", fault, slices.Sorted(maps.Keys(churnFaults)))
		}
		titles = append(titles, churnFaults[fault].title)
		for name := range strings.SplitSeq(cmp.Or(*contenders, ours+",client-go,"+listerWatcher), ",") {
			p := c.start(os.Args[0], "-profiles", *profiles, "-churn", churnFor.String(), fmt.Sprint("-fields=", *churnFields),
				"run-churn", name, fault, fmt.Sprint(bytesPerSecond))
			defer p.stop()
			must(p.stdout.ReadString('\n'))
			log.Printf("%s, %s: synced", fault, name)
			runs = append(runs, &churnRun{process: p, name: name, fault: fault})
		}
	}
	for _, run := range runs {
		run.synced = c.usage(run.process)
		check(run.Process.Signal(syscall.SIGUSR1))
	}
	changes := c.changePods(model)

	r := results{}
	for _, run := range runs {
		measured := c.usage(run.process).since(run.synced)
		delete(measured, serverCPU) // all contenders share the API server
		check(json.NewDecoder(run.stdout).Decode(&measured))
		r.add(churnFaults[run.fault].title, run.name, measured)
	}
	titles = append(titles, addDefaultChecks(r))
	r.print(fmt.Sprintf("%d Pods with %.0f changes a second, for %v", *objects, float64(changes)/churnFor.Seconds(), *churnFor), titles,
		received, requests, relists, metadataLists, clientCPU, peakRSS, trueLag, reportedLag, staleTime, unreportedTime)
}

// addDefaultChecks adds a phase with the average cost of the consistency checks, and returns its
// title. A run is usually shorter than the time between two checks, so the phase is interpolated
// between the run without a check and the run with one check.
func addDefaultChecks(r results) (title string) {
	title = "checks at their default rate (interpolated)"
	without, with := r[churnFaults["none"].title], r[churnFaults["check"].title]
	if without[ours] == nil || with[ours] == nil || without[ours][0][metadataLists] > 0 {
		return title
	}
	// See informer.Options.ConsistencyCheckInterval.
	checks := churnFor.Minutes() / (5 * math.Ceil(float64(*objects)/2000))
	for name := range without {
		a, b := without[name][0], with[name][0]
		average := sample{peakRSS: max(a[peakRSS], b[peakRSS])}
		for _, figure := range []string{received, clientCPU} {
			average[figure] = a[figure] + checks*(b[figure]-a[figure])
		}
		r.add(title, name, average)
	}
	return title
}

// storePod writes the n-th Pod directly to etcd, which costs the API server far less than a request.
func (c *cluster) storePod(model *corev1.Pod, n int) {
	pod := *model
	pod.Name, pod.UID = fmt.Sprint("pod-", n), types.UID(fmt.Sprintf("%036d", n))
	pod.Annotations = map[string]string{sentAnnotation: time.Now().Format(time.RFC3339Nano)}
	must(c.EtcdPut(ctx, "/registry/pods/default/"+pod.Name, must(runtime.Encode(protobuf.NewSerializer(nil, nil), &pod))))
}

// changePods changes Pods for the duration of the run, and returns the number of changes. Of ten
// changes, one deletes the oldest Pod, one creates a Pod, and eight are updates.
func (c *cluster) changePods(model *corev1.Pod) int64 {
	const writers = 4
	running, cancel := context.WithTimeout(ctx, *churnFor)
	defer cancel()
	limiter := rate.NewLimiter(rate.Limit(*changeRate), max(int(*changeRate), 1))
	var changes atomic.Int64
	workqueue.ParallelizeUntil(ctx, writers, writers, func(int) {
		for limiter.Wait(running) == nil {
			change := int(changes.Add(1) - 1)
			switch oldest := change / 10; change % 10 {
			case 0:
				check(c.kube.CoreV1().Pods("default").Delete(ctx, fmt.Sprint("pod-", oldest), metav1.DeleteOptions{}))
			case 1:
				c.storePod(model, oldest+*objects)
			default:
				c.storePod(model, oldest+10+rand.N(*objects-20))
			}
		}
	})
	return changes.Load()
}
