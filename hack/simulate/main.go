// Command simulate runs a workload on Steadwatch's queue and on client-go's, and prints how both do. The queues are the
// real ones, on a fake clock, so half an hour takes seconds. docs/queue.md has examples, and "make simulate ARGS=-h"
// lists the flags.
//
// flags.go reads the workload and the settings, simulation.go runs them, and report.go and plot.go show the results.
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

	// Only testing/synctest can fake the clock of code that calls time.Now, as both queues do, and it needs a test.
	os.Args = os.Args[:1] // which testing.Main would parse again
	test := testing.InternalTest{Name: "simulate", F: func(t *testing.T) {
		if err := run(t, c, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "error:", err)
			os.Exit(1)
		}
		os.Exit(0) // before testing.Main prints PASS
	}}
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{test}, nil, nil)
}

func run(t *testing.T, c *config, out io.Writer) error {
	peer, ours := compare(t, c)
	if _, err := io.WriteString(out, report(c, peer, ours)); err != nil {
		return err
	}
	if c.plotFile == "" {
		return nil
	}
	return savePlot(c, peer, ours)
}

// compare runs the workload on client-go's queue and on ours.
func compare(t *testing.T, c *config) (peer, ours *result) {
	synctest.Test(t, func(*testing.T) { peer = simulate(c, runClientGo) })
	synctest.Test(t, func(*testing.T) { ours = simulate(c, runSteadwatch) })
	return peer, ours
}
