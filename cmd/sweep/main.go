// Command sweep tests how a controller handles crashes, failed requests and stale caches. It starts
// its own control plane, runs a scenario without faults, and then repeats the scenario once for
// each fault. It can also test an upgrade. The controller can be written in any language.
//
//	sweep scenario.yaml
//
// docs/reference/sweep.md describes the scenario file. The exit code is 0 if there are no findings,
// 1 if there are findings, and 2 if the sweep could not be completed.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

const (
	exitFindings = 1
	exitFailure  = 2 // the flag package uses the same code for an invalid flag
)

func main() {
	options := sweep.Options{Build: true, Progress: os.Stderr}
	flag.Func("run", "execute only the runs whose names match this `regexp`, such as upgrade", func(expression string) (err error) {
		options.Only, err = regexp.Compile(expression)
		return err
	})
	flag.BoolVar(&options.Verbose, "v", false, "also print the controller's log, the harmless changes of an upgrade, and all lists in full")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: sweep [-v] [-run REGEXP] SCENARIO.yaml\n\n"+
			"Tests a controller by running a scenario once for each fault, such as a crash or a failed request.\n"+
			"The exit code is 0 without findings, 1 with findings, and 2 if the sweep could not be completed.")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(exitFailure)
	}

	report, err := run(flag.Arg(0), options)
	if report != nil { // After an error, the report covers the runs that finished.
		fmt.Println(report)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sweep:", err)
		os.Exit(exitFailure)
	}
	if len(report.Causes) > 0 {
		os.Exit(exitFindings)
	}
}

func run(file string, options sweep.Options) (*sweep.Report, error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	scenario, err := readScenario(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	options.Repeat = func(run string) string {
		return fmt.Sprintf("%s -v -run '^%s$' %s", quote(os.Args[0]), run, quote(file))
	}
	return sweep.Run(ctx, scenario, options)
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// quote returns word in single quotes if the shell requires that, and otherwise unchanged.
func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
