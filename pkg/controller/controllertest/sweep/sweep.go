package sweep

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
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
	s := &sweep{
		scenario: scenario,
		options: Options{Progress: t.Output(), Verbose: testing.Verbose(), Repeat: func(run string) string {
			pattern := strings.ReplaceAll(regexp.QuoteMeta(t.Name()+"/"+run), "/", "$/^")
			return fmt.Sprintf("go test%s -run '^%s$'", buildTags(), pattern)
		}},
		ifSelected: func(run string, body func()) { t.Run(run, func(*testing.T) { body() }) },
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

// Options configures [Run]. All fields are optional.
type Options struct {
	// Only, if set, limits the sweep to the runs whose names match. If the expression is "upgrade",
	// the baseline runs are skipped too.
	Only *regexp.Regexp
	// Verbose makes the report print all lists in full, such as the list of fields that were not
	// compared. By default, long lists are shortened.
	Verbose bool
	// Build allows the sweep to download or compile the binaries of the control plane.
	Build bool
	// Progress receives a line of text for each phase of the sweep, and at least one line every 20
	// seconds. By default, the lines are discarded.
	Progress io.Writer
	// Repeat returns a shell command that repeats the run with the given name. The report prints
	// the command for each entry of Report.Causes.
	Repeat func(run string) string
}

// Run is like [Test], but returns the report instead of failing a test. Use it in a command, or in
// a test that expects findings.
//
// Run returns an error if the sweep could not be completed, for example because ctx was canceled.
// If some runs had already finished, Run also returns a report on them, which is marked as
// incomplete.
func Run(ctx context.Context, scenario Scenario, options Options) (*Report, error) {
	if options.Progress == nil {
		options.Progress = io.Discard
	}
	s := &sweep{
		scenario:      scenario,
		options:       options,
		isOnlyUpgrade: options.Only != nil && selectsOnlyUpgrade(options.Only.String()),
		ifSelected: func(run string, body func()) {
			if options.Only == nil || options.Only.MatchString(run) {
				body()
			}
		},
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
	scenario Scenario
	options  Options
	// ifSelected calls body if the run with the given name was selected, for example with -run. It
	// is called concurrently.
	ifSelected    func(run string, body func())
	isOnlyUpgrade bool

	ignore   compare.IgnoreList
	progress *progressLog

	mu      sync.Mutex
	results sweepResults
}

func (s *sweep) run(ctx context.Context) (_ *Report, err error) {
	if err := s.scenario.validate(); err != nil {
		return nil, err
	}
	s.scenario = s.scenario.withDefaults()
	if s.ignore, err = compare.ParseIgnoreList(s.scenario.Ignore); err != nil {
		return nil, err
	}
	s.progress = startProgress(s.options.Progress)
	defer s.progress.stop()

	if s.scenario.Upgrade != nil {
		s.ifSelected(upgradeRunName, func() { err = s.sweepUpgrade(ctx) })
	} else if s.isOnlyUpgrade {
		return nil, errors.New("the scenario has no upgrade")
	}
	if err == nil && !s.isOnlyUpgrade {
		err = s.sweepFaults(ctx)
	}
	if len(s.results.runs) == 0 {
		return nil, err
	}
	s.results.isIncomplete = err != nil
	return newReport(s.results, s.ignore, s.options), err
}

// sweepUpgrade executes the upgrade test. It starts a separate control plane, because the test
// changes CRDs, which would affect all other runs.
func (s *sweep) sweepUpgrade(ctx context.Context) error {
	upgrade, crds := s.scenario.Upgrade, s.scenario.CRDs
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

	s.progress.startPhase("testing the upgrade", 1)
	defer s.progress.left.Add(-1)
	res, err := runner.execute(ctx, fault{name: upgradeRunName, step: upgrade.AfterStep - 1, start: atUpgrade}, nil, runUpgrade(plane))
	if err == nil && !res.wasInjected {
		err = res.findingsError(fmt.Sprintf("step %d does not work with the previous version", res.lastStep+1))
	}
	if err != nil {
		return errors.Join(plane.Err(), fmt.Errorf("upgrade: %w", err))
	}
	s.results.runs = append(s.results.runs, res)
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
			s.results.runs = append(s.results.runs, res)
			return nil
		}
	}
	if s.results.baseline, err = newBaseline(runs, len(s.scenario.Steps), s.ignore); err != nil {
		return err
	}
	return s.executeFaults(ctx, runner, s.results.baseline)
}

func (s *sweep) startControlPlane(ctx context.Context, crds []string) (*controlplane.ControlPlane, error) {
	s.progress.startPhase("starting a control plane", 0)
	return controlplane.Start(ctx, controlplane.Config{Full: true, CRDs: crds, Build: s.options.Build, Out: s.progress.out.Writer()})
}

func (s *sweep) newRunner(ctx context.Context, plane *controlplane.ControlPlane) (*runner, error) {
	cluster, err := newCluster(plane.Config())
	if err != nil {
		return nil, err
	}
	existing, err := cluster.list(ctx, objectKey{resource: secrets})
	return &runner{s.scenario, s.ignore, cluster, existing}, err
}

// executeBaselines runs the scenario several times without faults and returns the results. The runs
// start more than a second apart, so that values derived from the clock differ between them.
func (s *sweep) executeBaselines(ctx context.Context, runner *runner) ([]*result, error) {
	s.progress.startPhase("running the scenario without faults", s.scenario.Baselines)
	runs, start := make([]*result, s.scenario.Baselines), time.Now()
	return runs, s.inParallel(ctx, len(runs), func(ctx context.Context, i int) (err error) {
		if err := sleep(ctx, time.Until(start.Add(time.Duration(i)*1100*time.Millisecond))); err != nil {
			return err
		}
		runs[i], err = runner.execute(ctx, fault{}, nil, runBaseline)
		return err
	})
}

// executeFaults runs the scenario once for each selected fault. It appends the results to
// s.results, in the order in which listFaults returns the faults.
func (s *sweep) executeFaults(ctx context.Context, runner *runner, b *baseline) error {
	steps := s.scenario.Steps
	for step := range steps {
		s.progress.out.Print("  ", b.describeWrites(step))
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

	faults := listFaults(steps, b.commonRequests)
	s.progress.startPhase("running the scenario with faults", len(faults))
	runs := make([]*result, len(faults))
	err := s.inParallel(ctx, len(faults), func(ctx context.Context, i int) (err error) {
		s.ifSelected(faults[i].name, func() { runs[i], err = execute(ctx, faults[i]) })
		return err
	})
	runs = slices.DeleteFunc(runs, func(res *result) bool { return res == nil })
	s.results.runs = append(s.results.runs, runs...)
	switch {
	case err != nil:
		return err
	case len(s.results.runs) == 0:
		return fmt.Errorf("none of the %d runs matches the selection: "+
			"runs exist only for requests that the controller sends in every baseline run", len(faults))
	case len(runs) > 0 && !slices.ContainsFunc(runs, func(res *result) bool { return !s.results.endedEarly(res) }):
		return errors.New("every run ended early because of nondeterminism: " +
			"check that runs leave no state behind for later runs, or add the differing fields to ignore")
	}
	return nil
}

// executeFault runs the scenario with the fault f and returns the result. If the run differs from
// the baseline before the fault is injected, the fault was not tested. In that case executeFault
// retries, for up to three attempts in total. afterSkip is passed to runWithFault.
func (s *sweep) executeFault(ctx context.Context, runner *runner, f fault, afterSkip map[int]compare.State) (res *result, err error) {
	for range 3 {
		if res, err = runner.execute(ctx, f, s.results.baseline, runWithFault(afterSkip)); err != nil || !res.isNondeterministic() {
			break
		}
		s.mu.Lock()
		s.results.nondeterministic = append(s.results.nondeterministic, res)
		s.mu.Unlock()
	}
	return res, err
}

// inParallel calls work for each index from 0 to n-1, with at most Scenario.Parallel concurrent
// calls. The first error cancels all other calls and is returned.
func (s *sweep) inParallel(ctx context.Context, n int, work func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	workqueue.ParallelizeUntil(ctx, s.scenario.Parallel, n, func(i int) {
		defer s.progress.left.Add(-1)
		if err := work(ctx, i); err != nil {
			cancel(err)
		}
	})
	return context.Cause(ctx)
}
