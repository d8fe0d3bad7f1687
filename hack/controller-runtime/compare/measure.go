package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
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

// start runs a program against the cluster. bin/compare.log has the stderr of the latest one.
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
		_ = p.Wait()                          // which may report the signal
	}
}

// settle waits until the process is quiet and done returns true, and returns its usage when it was last busy.
// done is called only on a quiet process, normally once, so it can scrape metrics without distorting the result.
func (c *cluster) settle(p *process, done func() bool) row {
	for range 100 {
		usage := c.waitUntilQuiet(p)
		if done() {
			return usage
		}
		log.Print("the contender is quiet, but has not finished")
	}
	panic("the contender does not finish: see bin/compare.log")
}

// waitUntilQuiet returns the usage of a process when it was last busy. Busy means more than 2 ms of CPU time in an interval,
// which allows for a Lease renewal. It returns 30 intervals after the start of the last such one.
func (c *cluster) waitUntilQuiet(p *process) row {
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

// usage reads the clock and /proc. p is nil for a process that is about to start.
func (c *cluster) usage(p *process) row {
	r := row{elapsed: float64(time.Now().UnixMicro()) / 1e6, clientCPU: 0, serverCPU: cpuSeconds(c.APIServerPID())}
	if p != nil {
		r[clientCPU] = cpuSeconds(p.Process.Pid)
		r[peakRSS] = sum(must(os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid))), "VmHWM:") / 1024
	}
	return r
}

// cpuSeconds adds up the threads of a process, because /proc/PID/stat counts only in steps of 10 ms.
func cpuSeconds(pid int) (total float64) {
	for _, file := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))) {
		var nanoseconds float64
		must(fmt.Sscan(string(must(os.ReadFile(file))), &nanoseconds))
		total += nanoseconds / 1e9
	}
	return total
}

// serverMetric scrapes the API server. That costs it CPU time, so call it between measurements.
func (c *cluster) serverMetric(series string) float64 {
	return sum(must(c.kube.RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)), series)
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

// The headings of the columns.
const (
	elapsed     = "time (s)"
	clientCPU   = "CPU (s)"
	serverCPU   = "API server CPU (s)"
	peakRSS     = "peak RSS (MiB)"
	requests    = "requests"
	writes      = "writes"
	editLatency = "one edit (s)"
	cpuPerApp   = "CPU per WebApp (ms)"
	throughput  = "reconciles per second"
)

// row is one measurement, by column.
type row map[string]float64

// since subtracts an earlier reading from r. Peak RSS remains that of the whole life of the process.
func (r row) since(before row) row {
	for column, value := range before {
		if column != peakRSS {
			r[column] = math.Round((r[column]-value)*1e4) / 1e4
		}
	}
	return r
}

// results has the rows of all rounds, by phase and contender.
type results map[string]map[string][]row

func (r results) add(phase, contender string, measured row) {
	log.Printf("%s, %s: %v", phase, contender, measured)
	if r[phase] == nil {
		r[phase] = map[string][]row{}
	}
	r[phase][contender] = append(r[phase][contender], measured)
}

// print writes a Markdown table of medians. A peer's cells also have the ratio of our median to theirs.
func (r results) print(title string, phases []string, columns ...string) {
	fmt.Printf("\n### %s\n\nMedians. In parentheses: %s divided by that row.\n\n", title, ours)
	fmt.Printf("| | | %s |\n|---|---|%s\n", strings.Join(columns, " | "), strings.Repeat("--:|", len(columns)))
	for _, phase := range phases {
		for _, contender := range slices.Sorted(maps.Keys(r[phase])) {
			fmt.Printf("| %s | %s |", phase, contender)
			for _, column := range columns {
				fmt.Printf(" %s |", r.cell(phase, contender, column))
			}
			fmt.Println()
		}
	}
}

func (r results) cell(phase, contender, column string) string {
	if _, measured := r[phase][contender][0][column]; !measured {
		return ""
	}
	value := median(r[phase][contender], column)
	text := fmt.Sprintf("%.3g", value)
	if value >= 100 {
		text = fmt.Sprintf("%.0f", value)
	}
	if contender != ours && value > 0 && r[phase][ours] != nil {
		text += fmt.Sprintf(" (%.2f)", median(r[phase][ours], column)/value)
	}
	return text
}

func median(rows []row, column string) float64 {
	var values []float64
	for _, r := range rows {
		values = append(values, r[column])
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
