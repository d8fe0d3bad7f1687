// Command sweep tests any controller with a fault after every write, on a control plane of its own:
//
//	sweep scenario.yaml
//
// docs/sweep.md describes the file. The exit code is 0 without harm, 1 with harm, and 2 if the sweep could not run.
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

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep"
)

const (
	exitHarm    = 1
	exitFailure = 2 // as for an invalid flag
)

func main() {
	options := sweep.Options{Build: true, Progress: os.Stderr}
	flag.Func("run", "play only the runs whose names match this `regexp`", func(expression string) (err error) {
		options.Only, err = regexp.Compile(expression)
		return err
	})
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: sweep [-run REGEXP] SCENARIO.yaml\n\n"+
			"The exit code is 0 without harm, 1 with harm, and 2 if the sweep could not run.")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(exitFailure)
	}

	report, err := run(flag.Arg(0), options)
	if err != nil {
		fmt.Fprintln(os.Stderr, "sweep:", err)
		os.Exit(exitFailure)
	}
	fmt.Println(report)
	if len(report.Causes) > 0 {
		os.Exit(exitHarm)
	}
}

func run(file string, options sweep.Options) (*sweep.Report, error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	scenario, err := readScenario(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	options.Repeat = func(run string) string { return fmt.Sprintf("%s -run '^%s$' %s", quote(os.Args[0]), run, quote(file)) }
	return sweep.Run(ctx, scenario, options)
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// quote quotes a word for the shell, if that is needed.
func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
