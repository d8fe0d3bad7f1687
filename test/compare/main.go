// Command compare benchmarks Steadwatch against client-go and controller-runtime, on a real API
// server.
//
//	make compare                                       # all parts
//	make compare ARGS="-webapps 200 -rounds 1 job"     # flags, then the parts to run
//
// The parts are lifecycle, job, growth, informer, churn, shards, conversion, interfaces and plugin. In each round, every contender
// (an implementation that is measured) runs once as a new process. Each measurement is logged to stderr. Markdown
// tables go to stdout. They show the median and the range over all rounds, for each figure and for
// the ratio of Steadwatch to each other contender. docs/reference/performance.md explains the figures.
//
// The working directory must be the root of the repository, with the contenders in bin/. CPU time
// and peak RSS come from /proc, so the command needs Linux. Keep the machine otherwise idle.
//
// Each part is implemented in the file with the same name, and quiet.go and fields.go have the rest of the part
// informer. The part interfaces compares sizes instead of contenders, and also uses interfaces_*.go and
// the program in caller/. servers.go checks how the API server was compiled, measure.go starts the contenders and
// measures them, stats.go summarizes the rounds, and report.go prints the tables.
//
// # Limits
//
// The clients, kube-apiserver and etcd share one machine, and etcd does not fsync. The clients are
// administrators, so they are exempt from API Priority and Fairness. A Deployment controller runs
// only in the part lifecycle.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// ours names the contender that the others are compared with.
const ours = "steadwatch"

var (
	rounds     = flag.Int("rounds", 3, "all but growth and churn: how often to measure each contender")
	contenders = flag.String("contenders", "", "job, growth: any of steadwatch,update,apply (default: all; growth omits apply); "+
		"churn: any of steadwatch,client-go,ListerWatcher")
	profiles     = flag.String("profiles", "", "job, growth, churn: directory for profiles of steadwatch; distorts the results")
	applications = flag.Int("applications", 15, "lifecycle: number of applications")
	atOnce       = flag.Int("at-once", 3, "lifecycle: how many applications change at the same time")
	podDelays    = flag.String("pod-delays", "0s,3s", "lifecycle: how long pods take to start")
	drainTimeout = flag.String("drain-timeout", "30s", "lifecycle: the drainTimeout in one more case, with the first of -pod-delays; "+
		"empty omits that case")
	webApps     = flag.Int("webapps", 2000, "job: number of WebApps, half of which share one ConfigMap")
	idle        = flag.Duration("idle", 5*time.Second, "job: length of the idle phase")
	sizes       = flag.String("sizes", "1000,3000,10000", "growth, plugin: numbers of WebApps")
	plotFile    = flag.String("plot", "docs/images/growth.svg", "growth: the .svg or .png file to write")
	objects     = flag.Int("objects", 20000, "informer, churn: number of Pods, and of custom resources")
	changeRate  = flag.Float64("rate", 100, "churn: changes per second")
	churnFor    = flag.Duration("churn", 8*time.Minute, "churn: how long the Pods change")
	churnFields = flag.Bool("fields", false, "churn: cache only a few fields of each Pod")
	faults      = flag.String("faults", "none,check,late,later,narrow,slow,confirm,429", "churn: the faults, which all run at once")
	listSizes   = flag.String("list-sizes", "1000,10000", "conversion: numbers of objects, in ascending order")
	shardSize   = flag.Int("shard-size", 120, "shards: number of objects in each of the three shards")

	interfaceRows = flag.String("rows", "", "interfaces: the groups of rows to measure, such as webapps,routes (default: all)")
	inputSeed     = flag.Uint64("input-seed", 1, "interfaces: the seed of the random inputs")

	ctx = context.Background()
)

func main() {
	flag.Parse()
	switch flag.Arg(0) { // this program is also some of the contenders, which it starts as processes
	case "run-informer":
		runInformer(flag.Arg(1), flag.Arg(2))
	case "run-fields":
		runFields(flag.Arg(1))
	case "run-churn":
		runChurn(flag.Arg(1), flag.Arg(2), must(strconv.ParseFloat(flag.Arg(3), 64)))
	case "run-conversion":
		runConversion(flag.Arg(1))
	case "run-shard":
		runShard(flag.Arg(1))
	default:
		runParts(flag.Args())
	}
}

// runParts runs the named parts of the comparison, or all of them if there are no names.
func runParts(names []string) {
	parts := map[string]func(){
		"lifecycle":  compareLifecycle,
		"job":        compareJob,
		"growth":     compareGrowth,
		"churn":      compareChurn,
		"shards":     compareShards,
		"conversion": compareConversion,
		"interfaces": compareInterfaces,
		"plugin":     comparePlugin,
		"informer":   func() { compareInformers(); compareQuietPods(); compareFields() },
	}
	if len(names) == 0 {
		names = []string{"lifecycle", "job", "growth", "informer", "churn", "shards", "conversion", "interfaces", "plugin"}
	}
	for _, name := range names {
		if parts[name] == nil {
			log.Fatalf("unknown part %q: want flags first, then lifecycle, job, growth, informer, churn, shards, conversion, "+
				"interfaces or plugin", name)
		}
	}
	describeServers()
	fmt.Println("Each cell shows the median of the rounds, and their range in parentheses. Ratios are taken within a round.")
	for _, name := range names {
		parts[name]()
	}
}

// cluster is a control plane with the CRDs installed, and clients for it.
type cluster struct {
	*controlplane.ControlPlane
	kube   *kubernetes.Clientset
	client *versioned.Clientset
}

func startCluster() *cluster { return startClusterWith(controlplane.Config{}) }

func startClusterWith(config controlplane.Config) *cluster {
	config.Build = true
	config.Out = os.Stderr
	config.CRDs = []string{"manifests/crd"}
	plane := must(controlplane.Start(ctx, config))
	return &cluster{plane, kubernetes.NewForConfigOrDie(plane.Config()), versioned.NewForConfigOrDie(plane.Config())}
}

// check ends the benchmark on any error. It panics, so that deferred calls stop the other processes.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// must returns value if err is nil, and otherwise panics.
func must[T any](value T, err error) T {
	check(err)
	return value
}
