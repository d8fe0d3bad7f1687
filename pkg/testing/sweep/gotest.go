package sweep

import (
	"flag"
	"fmt"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Test runs the scenario without faults and then once for each fault. If it finds problems, it
// fails t and prints a report. Each run with a fault or an upgrade is a subtest, so it can be
// selected with go test -run. With -v, Test shows the progress and the full report. With -short,
// the test is skipped.
func Test(t *testing.T, scenario Scenario) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs a control plane: run it without -short")
	}
	s := &sweep{sweepResults: sweepResults{scenario: scenario}, options: Options{Progress: t.Output(), Verbose: testing.Verbose()}}
	s.options.Repeat = func(run string) string {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(t.Name()+"/"+run), "/", "$/^")
		return fmt.Sprintf("go test%s -v -run '^%s$'", buildTags(), pattern)
	}
	// Only t.Run knows whether -run and -skip select a name. So each subtest starts before its run,
	// and then waits for the verdicts, which are final at the end of the sweep.
	var subtests sync.WaitGroup
	finished := make(chan struct{})
	defer subtests.Wait()
	defer close(finished)
	s.isSelected = func(run string) bool {
		started := make(chan bool)
		subtests.Go(func() {
			defer close(started)
			t.Run(run, func(t *testing.T) {
				started <- true
				<-finished
				if i := slices.IndexFunc(s.runs, func(res *result) bool { return res.fault.name == run }); i < 0 {
					t.Error("the sweep stopped before this run finished")
				} else if v := s.verdictOf(s.runs[i]); v == failed {
					t.Fail()
				} else if v != passed {
					t.Log("counted among the", v)
				}
			})
		})
		return <-started
	}
	if patterns := strings.Split(flag.Lookup("test.run").Value.String(), "/"); len(patterns) > strings.Count(t.Name(), "/")+1 {
		s.isOnlyUpgrade = selectsOnlyUpgrade(patterns[len(patterns)-1])
	}

	report, err := s.run(t.Context())
	if report != nil && len(report.Causes) > 0 {
		t.Error(report)
	} else if report != nil {
		t.Log(report)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// buildTags returns the -tags flag that the test binary was built with, preceded by a space. It
// returns "" if there were no build tags.
func buildTags() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "-tags" {
				return " -tags " + setting.Value
			}
		}
	}
	return ""
}
