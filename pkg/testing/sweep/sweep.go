package sweep

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/internal/progress"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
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

// Run is like [Test], but returns the report instead of failing a test. Use it in a command, or in
// a test that expects findings.
//
// Run returns an error if the sweep could not be completed, for example because ctx was canceled.
// If some runs had already finished, Run also returns a report on them, which is marked as
// incomplete.
func Run(ctx context.Context, scenario Scenario, options Options) (*Report, error) {
	s := &sweep{
		sweepResults:  sweepResults{scenario: scenario},
		options:       options,
		isOnlyUpgrade: options.Only != nil && selectsOnlyUpgrade(options.Only.String()),
		isSelected:    func(run string) bool { return options.Only == nil || options.Only.MatchString(run) },
	}
	return s.run(ctx)
}

// selectsOnlyUpgrade reports whether the regular expression is exactly "upgrade", apart from ^ and
// $. In that case, the sweep can skip the runs without faults. For any other expression, it needs
// these runs to learn the names that the expression could match.
func selectsOnlyUpgrade(expression string) bool {
	return strings.Trim(expression, "^$") == upgradeRunName
}

// sweep executes all runs of a scenario and collects their results.
type sweep struct {
	sweepResults
	mu sync.Mutex // guards sweepResults.nondeterministic

	options Options
	// isSelected reports whether the named run was selected, for example with -run. It must be
	// called only once for each run.
	isSelected    func(run string) bool
	isOnlyUpgrade bool

	progress *log.Logger
	runsLeft atomic.Int64 // the number of unfinished runs in the current phase
}

func (s *sweep) run(ctx context.Context) (_ *Report, err error) {
	if err := s.scenario.validate(); err != nil {
		return nil, err
	}
	s.scenario = s.scenario.withDefaults()
	if s.ignore, err = compare.ParseIgnoreList(s.scenario.Ignore); err != nil {
		return nil, err
	}
	s.progress = log.New(cmp.Or(s.options.Progress, io.Discard), "", 0)
	defer progress.Start(func() {
		if left := s.runsLeft.Load(); left > 0 {
			s.progress.Printf("  runs left: %d", left)
		}
	})()

	if s.scenario.Upgrade != nil && s.isSelected(upgradeRunName) {
		err = s.sweepUpgrade(ctx)
	} else if s.isOnlyUpgrade {
		return nil, errors.New("the scenario has no upgrade")
	}
	if err == nil && !s.isOnlyUpgrade {
		err = s.sweepFaults(ctx)
	}
	if len(s.runs) == 0 {
		return nil, err
	}
	return reporter{&s.sweepResults, s.options}.report(err != nil), err
}

// sweepUpgrade executes the upgrade test. It starts a separate control plane, because the test
// changes CRDs, which would affect all other runs.
func (s *sweep) sweepUpgrade(ctx context.Context) error {
	upgrade := s.scenario.Upgrade
	crds := s.scenario.CRDs
	if len(upgrade.CRDs) > 0 {
		crds = upgrade.CRDs
	}
	plane, err := s.startControlPlane(ctx, crds)
	if err != nil {
		return err
	}
	defer plane.Stop()
	runner, err := s.newRunner(ctx, plane)
	if err != nil {
		return err
	}

	s.progress.Print("testing the upgrade")
	s.runsLeft.Store(1)
	defer s.runsLeft.Store(0)
	f := fault{name: upgradeRunName, step: upgrade.AfterStep - 1, start: atUpgrade}
	res, err := runner.execute(ctx, f, func(c *checker) error { return runUpgrade(c, plane) })
	if err == nil && !res.wasInjected {
		err = res.findingsError(fmt.Sprintf("step %d does not work with the previous version", res.lastStep+1))
	}
	if err != nil {
		return errors.Join(plane.Err(), fmt.Errorf("upgrade: %w", err))
	}
	s.runs = append(s.runs, res)
	return plane.Err()
}

// sweepFaults runs the scenario several times without faults to get a baseline, and then once for
// each fault.
func (s *sweep) sweepFaults(ctx context.Context) (err error) {
	plane := s.scenario.ControlPlane
	if plane == nil {
		if plane, err = s.startControlPlane(ctx, s.scenario.CRDs); err != nil {
			return err
		}
		defer plane.Stop()
	} else {
		for _, path := range s.scenario.CRDs {
			if err := plane.ApplyFile(ctx, path); err != nil {
				return err
			}
		}
	}
	defer func() { err = errors.Join(plane.Err(), err) }()
	runner, err := s.newRunner(ctx, plane)
	if err != nil {
		return err
	}

	runs, err := s.executeBaselines(ctx, runner)
	if err != nil {
		return err
	}
	for _, res := range runs {
		if res.hasUnmetWant {
			return res.findingsError(fmt.Sprintf("step %d does not work even without faults", res.lastStep+1))
		}
		// Every run with a fault would only repeat these findings.
		if len(res.findings) > 0 {
			s.runs = append(s.runs, res)
			return nil
		}
	}
	if s.baseline, err = newBaseline(runs, len(s.scenario.Steps), s.ignore); err != nil {
		return err
	}
	runner.baseline = s.baseline
	return s.executeFaults(ctx, runner)
}

func (s *sweep) startControlPlane(ctx context.Context, crds []string) (*controlplane.ControlPlane, error) {
	s.progress.Print("starting a control plane")
	return controlplane.Start(ctx, controlplane.Config{Full: true, CRDs: crds, Build: s.options.Build, Out: s.progress.Writer()})
}

func (s *sweep) newRunner(ctx context.Context, plane *controlplane.ControlPlane) (*runner, error) {
	cluster, err := newCluster(plane.Config())
	if err != nil {
		return nil, err
	}
	existing, err := cluster.list(ctx, objectKey{resource: secrets})
	return &runner{scenario: s.scenario, ignore: s.ignore, isVerbose: s.options.Verbose, cluster: cluster, secrets: existing}, err
}

// executeBaselines runs the scenario several times without faults and returns the results. The runs
// start more than a second apart, so that values derived from the clock differ between them.
func (s *sweep) executeBaselines(ctx context.Context, runner *runner) ([]*result, error) {
	s.progress.Print("running the scenario without faults")
	runs := make([]*result, s.scenario.Baselines)
	start := time.Now()
	return runs, s.inParallel(ctx, len(runs), func(ctx context.Context, i int) (err error) {
		if err := sleep(ctx, time.Until(start.Add(time.Duration(i)*1100*time.Millisecond))); err != nil {
			return err
		}
		runs[i], err = runner.execute(ctx, fault{}, runBaseline)
		return err
	})
}

// executeFaults runs the scenario once for each selected fault. It appends the results to
// s.runs, in the order in which listFaults returns the faults.
func (s *sweep) executeFaults(ctx context.Context, runner *runner) error {
	faults, err := s.selectFaults()
	if err != nil || len(faults) == 0 {
		return err
	}
	steps := s.scenario.Steps
	for step := range steps {
		s.progress.Print("  ", s.baseline.describeWrites(step))
	}
	// A fault that lasts into the next step can make the controller skip part of the current step,
	// which can legitimately change the result. To learn which fields this affects, the sweep uses
	// the run that skips the step entirely. That run is executed even if it is not selected.
	var skipRuns []func() (*result, error)
	for step := range steps {
		skipRuns = append(skipRuns, sync.OnceValues(func() (*result, error) { return s.executeFault(ctx, runner, skipFault(step), nil) }))
	}
	execute := func(ctx context.Context, f fault) (*result, error) {
		if f.end != nextStep || f.step == len(steps)-1 {
			return s.executeFault(ctx, runner, f, nil)
		}
		skipped, err := skipRuns[f.step]()
		if err != nil || f == skipFault(f.step) {
			return skipped, err
		}
		return s.executeFault(ctx, runner, f, skipped.statesAfterSkip())
	}

	s.progress.Printf("running the scenario with %d faults", len(faults))
	runs := make([]*result, len(faults))
	err = s.inParallel(ctx, len(faults), func(ctx context.Context, i int) (err error) {
		runs[i], err = execute(ctx, faults[i])
		return err
	})
	s.runs = append(s.runs, slices.DeleteFunc(runs, func(res *result) bool { return res == nil })...)
	deviating := len(s.runsWith(endedEarly, notInjected, partlyStarted))
	if err == nil && deviating > 0 && deviating+len(s.runsWith(delayedNothing, stayedIdle)) == len(faults) {
		return errors.New("no fault was tested, because the controller did not behave as in the baseline runs: " +
			"select more runs, check that runs leave no state behind, or add the differing fields to ignore")
	}
	return err
}

// selectFaults returns the faults of the selected runs. It returns an error if the selection or a
// known failure matches no run.
func (s *sweep) selectFaults() ([]fault, error) {
	const hint = "runs exist only for requests that the controller sends in every baseline run"
	all := listFaults(s.scenario.Steps, s.baseline.commonRequests)
	for _, k := range s.scenario.KnownFailures {
		isUpgrade := s.scenario.Upgrade != nil && k.matches(upgradeRunName)
		if !isUpgrade && !slices.ContainsFunc(all, func(f fault) bool { return k.matches(f.name) }) {
			return nil, fmt.Errorf("knownFailures: %q matches no run, so correct or remove it: %s", k.Run, hint)
		}
	}
	selected := slices.DeleteFunc(all, func(f fault) bool { return !s.isSelected(f.name) })
	if len(selected)+len(s.runs) == 0 {
		return nil, fmt.Errorf("none of the %d runs matches the selection: %s", len(all), hint)
	}
	return selected, nil
}

// executeFault runs the scenario with the fault f and returns the result. If the run differs from
// the baseline before the fault is injected, the fault was not tested. In that case executeFault
// retries, for up to three attempts in total. afterSkip is passed to runWithFault.
func (s *sweep) executeFault(ctx context.Context, runner *runner, f fault, afterSkip map[int]compare.FieldValues) (res *result, err error) {
	for range 3 {
		res, err = runner.execute(ctx, f, func(c *checker) error { return runWithFault(c, afterSkip) })
		if err != nil || !res.isNondeterministic() {
			break
		}
		s.mu.Lock()
		s.nondeterministic = append(s.nondeterministic, res)
		s.mu.Unlock()
	}
	return res, err
}

// inParallel calls work for each index from 0 to n-1, with at most Scenario.Parallel concurrent
// calls. The first error cancels all other calls and is returned.
func (s *sweep) inParallel(ctx context.Context, n int, work func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.runsLeft.Store(int64(n))
	workqueue.ParallelizeUntil(ctx, s.scenario.Parallel, n, func(i int) {
		defer s.runsLeft.Add(-1)
		if err := work(ctx, i); err != nil {
			cancel(err)
		}
	})
	return context.Cause(ctx)
}
