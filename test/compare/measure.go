package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"time"
)

// Series of the API server's metrics. They leave out Leases, and the requests that the API server sends to itself.
const (
	serverRequests = `apiserver_request_total.*resource="(?:webapps|deployments|services|events|pods|applicationroutes)"`
	serverWrites   = serverRequests + `.*verb="(?:POST|PUT|PATCH|APPLY|DELETE)"`
	serverLists    = serverRequests + `.*verb="LIST"`
)

// process is a running contender.
type process struct {
	*exec.Cmd
	stdout *bufio.Reader
}

// start runs a program against the cluster. The program's stderr overwrites bin/compare.log.
func (c *cluster) start(program string, args ...string) *process {
	logFile := must(os.Create("bin/compare.log"))
	defer logFile.Close()
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KUBECONFIG="+c.KubeconfigFile()), logFile
	p := &process{cmd, bufio.NewReader(must(cmd.StdoutPipe()))}
	check(p.Start())
	return p
}

// stop shuts the process down gracefully, so that it releases its Lease. p may be nil or stopped.
func (p *process) stop() {
	if p != nil {
		_ = p.Process.Signal(syscall.SIGTERM) // it may have exited already
		_ = p.Wait()                          // the error may only report the signal
	}
}

// settle waits until the process is quiet and done returns true. It returns the usage at the time
// when the process was last busy. done is called only while the process is quiet, normally once, so
// done can scrape metrics without distorting the result.
func (c *cluster) settle(p *process, done func() bool) sample {
	for range 100 {
		usage := c.waitUntilQuiet(p)
		if done() {
			return usage
		}
		log.Print("the contender is quiet, but has not finished")
	}
	panic("the contender does not finish: see bin/compare.log")
}

// waitUntilQuiet waits until the process has not been busy for about 30 intervals of 25 ms, and
// returns the usage at the time when it was last busy. The process is busy if it uses more than 2
// ms of CPU time in an interval. A Lease renewal stays below that threshold.
func (c *cluster) waitUntilQuiet(p *process) sample {
	const interval, busySeconds, intervals = 25 * time.Millisecond, 0.002, 30
	usage := c.usage(p)
	cpu := usage[clientCPU]
	for left := intervals; left > 0; left-- {
		time.Sleep(interval)
		previous := cpu
		cpu = cpuSeconds(p.Process.Pid)
		if cpu-previous > busySeconds {
			usage, left = c.usage(p), intervals
		}
	}
	usage[clientCPU] = cpuSeconds(p.Process.Pid) // includes any work below the threshold
	return usage
}

// usage returns the current time, and the CPU time and peak RSS from /proc. p is nil for a process
// that is about to start.
func (c *cluster) usage(p *process) sample {
	r := sample{elapsed: float64(time.Now().UnixMicro()) / 1e6, clientCPU: 0, serverCPU: cpuSeconds(c.APIServerPID())}
	if p != nil {
		r[clientCPU] = cpuSeconds(p.Process.Pid)
		r[peakRSS] = sum(must(os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid))), "VmHWM:") / 1024
	}
	return r
}

// cpuSeconds returns the CPU time of a process. It adds up the times of the threads, because
// /proc/PID/stat counts only in steps of 10 ms.
func cpuSeconds(pid int) (total float64) {
	for _, file := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))) {
		var nanoseconds float64
		must(fmt.Sscan(string(must(os.ReadFile(file))), &nanoseconds))
		total += nanoseconds / 1e9
	}
	return total
}

// scrapeServer returns the metrics of the API server. A scrape costs the API server CPU time, so
// call scrapeServer between measurements.
func (c *cluster) scrapeServer() []byte {
	return must(c.kube.RESTClient().Get().AbsPath("/metrics").DoRaw(ctx))
}

// increase returns how much a counter has grown between two scrapes, summed over the series that
// match. before is nil for a process that had not started yet.
func increase(before, after []byte, series string) float64 {
	return sum(after, series) - sum(before, series)
}

// allocations returns how many millions of heap objects a process has allocated between two
// scrapes. The count includes the allocations of about one scrape.
func allocations(before, after []byte) float64 {
	const series = "go_memstats_mallocs_total"
	count := increase(before, after, series)
	if count <= 0 {
		log.Panicf("%s is missing or has not increased", series)
	}
	return count / 1e6
}

// sum adds up the last number of each line whose start matches a regular expression.
func sum(text []byte, start string) (total float64) {
	for _, match := range regexp.MustCompile(`\n`+start+`.*[ \t](\d\S*)`).FindAllSubmatch(text, -1) {
		total += must(strconv.ParseFloat(string(match[1]), 64))
	}
	return total
}

// get returns the body of a response, or nil if nothing listens yet.
func get(address, path string) []byte {
	response, err := http.Get("http://" + address + path)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	return must(io.ReadAll(response.Body))
}
