// Command caller measures the interfaces of the library for the part interfaces of compare:
//
//	caller children|crd|adapter|errors|polls|jobs SIZE ROUNDS SEED
//
// It prints one JSON object for each row in each round. It is a program of its own, so that its
// imports do not add to the memory of the contenders that compare itself provides.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

var ctx = context.Background()

func main() {
	groups := map[string]func(random *rand.Rand, size, rounds int){
		"children": callChildren, "crd": callCheckCRD, "adapter": callAdapter, "polls": callPolls,
		"jobs": callJobs, "errors": callFromError,
	}
	if len(os.Args) != 5 || groups[os.Args[1]] == nil {
		log.Fatal("usage: caller children|crd|adapter|errors|polls|jobs SIZE ROUNDS SEED")
	}
	random := rand.New(rand.NewPCG(must(strconv.ParseUint(os.Args[4], 10, 64)), 0))
	groups[os.Args[1]](random, must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3])))
}

// result holds the cost of one call, or a count.
type result struct {
	Row                        string
	Seconds, CPUSeconds, Bytes float64
	Count                      *int64
}

// count prints a row that consists of a count. It panics if the count exceeds the bound.
func count(row string, value, bound int64) {
	if value > bound {
		log.Panicf("%s: got %d, want at most %d", row, value, bound)
	}
	check(json.NewEncoder(os.Stdout).Encode(result{Row: row, Count: &value}))
}

// measure prints the average cost of several calls. call receives the number of the call.
func measure(row string, calls int, call func(n int)) {
	runtime.GC()
	before := usage()
	for n := range calls {
		call(n)
	}
	after, divisor := usage(), float64(calls)
	check(json.NewEncoder(os.Stdout).Encode(result{
		Row:        row,
		Seconds:    (after.Seconds - before.Seconds) / divisor,
		CPUSeconds: (after.CPUSeconds - before.CPUSeconds) / divisor,
		Bytes:      (after.Bytes - before.Bytes) / divisor,
	}))
}

// usage returns the current time, and the CPU time and the allocations of this process so far.
func usage() result {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	var cpu syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &cpu))
	return result{
		Seconds:    float64(time.Now().UnixMicro()) / 1e6,
		CPUSeconds: float64(cpu.Utime.Nano()+cpu.Stime.Nano()) / 1e9,
		Bytes:      float64(memory.TotalAlloc),
	}
}

// connect returns a config without a rate limit, and the name of a new namespace.
func connect() (_ *rest.Config, namespace string) {
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	config.QPS = -1
	created := must(kubernetes.NewForConfigOrDie(config).CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "caller-"}}, metav1.CreateOptions{}))
	return config, created.Name
}

// randomData returns one to eight entries for a ConfigMap.
func randomData(random *rand.Rand) map[string]string {
	data := map[string]string{}
	for range 1 + random.IntN(8) {
		data[fmt.Sprintf("key-%x", random.Uint32())] = fmt.Sprintf("%0*x", random.IntN(200), random.Uint64())
	}
	return data
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
