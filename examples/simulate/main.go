// Command simulate runs a workload on Steadwatch's queue and on client-go's queue, and prints the
// results side by side. client-go's queue runs twice: with its default rate limiter, and with ours.
// It runs the real queue code on a fake clock, so simulating half an hour takes seconds.
// docs/guides/tune-the-queue.md has examples, and "make simulate ARGS=-h" lists the flags.
//
// flags.go and group.go parse the settings and the workload. simulation.go runs the workload on
// each of the queues in queues.go. report.go and plot.go show the results.
//
// # Limits
//
// A simulated reconcile only occupies its worker for a fixed time. CPU and the API server are not
// modeled, so a reconcile does not get slower with more workers. The jitter of retries cannot be
// seeded, so results vary a little between runs.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/synctest"
)

func main() {
	c, err := parseFlags(os.Args[1:], os.Stdout)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}

	// Both queues call time.Now. Only testing/synctest can fake that clock, and it needs a
	// testing.T.
	runAsTest(func(t *testing.T) {
		if err := run(t, c, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "error:", err)
			os.Exit(1)
		}
		os.Exit(0) // before the package testing prints PASS
	})
}

// runAsTest runs f as "go test" would, and exits.
func runAsTest(f func(*testing.T)) {
	os.Args = os.Args[:1] // testing.Main would reject our flags
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "simulate", F: f}}, nil, nil)
}

// run simulates the workload, writes the report to out, and saves the plot if one was asked for.
func run(t *testing.T, c *config, out io.Writer) error {
	results := compare(t, c)
	if _, err := io.WriteString(out, report(c, results)); err != nil {
		return err
	}
	if c.plotFile == "" {
		return nil
	}
	return savePlot(c, results)
}

// comparison holds the result of each queue.
type comparison struct{ clientGo, cappedClientGo, steadwatch *result }

// compare runs the workload on each queue.
func compare(t *testing.T, c *config) (results comparison) {
	synctest.Test(t, func(*testing.T) { results.clientGo = simulate(c, runDefaultClientGo) })
	synctest.Test(t, func(*testing.T) { results.cappedClientGo = simulate(c, c.runCappedClientGo) })
	synctest.Test(t, func(*testing.T) { results.steadwatch = simulate(c, runSteadwatch) })
	return results
}
