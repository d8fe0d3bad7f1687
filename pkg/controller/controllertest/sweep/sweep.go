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

// Test sweeps a scenario, and fails with a report if there are findings. Each run is a subtest, which
// go test's -run can select. With -v it shows the progress and the full report, and with -short it
// skips the test.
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

// buildTags returns the flag -tags that this test was compiled with, or "".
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

// Options configure [Run]. All fields are optional.
type Options struct {
	// Only selects runs by their names. If it is "upgrade", the baseline runs are skipped too.
	Only *regexp.Regexp
	// Verbose makes the report list everything that it otherwise shortens, such as all the fields
	// that were not compared.
	Verbose bool
	// Build allows the sweep to download or compile the binaries of the control plane.
	Build bool
	// Progress receives a line for each phase, and at least one line every 20 seconds.
	Progress io.Writer
	// Repeat returns the command that repeats a run. The report prints it for each cause.
	Repeat func(run string) string
}

// Run is like [Test], for a program or for a test that expects findings. An error means that the
// sweep could not be completed, for example because ctx has ended. If some runs had finished by
// then, Run returns their report as well, which is marked as incomplete.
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

// selectsOnlyUpgrade reports whether a regular expression is just the name of the upgrade run. The names
// of the other runs are known only after the baseline runs, which such an expression does not need.
func selectsOnlyUpgrade(expression string) bool {
	return strings.Trim(expression, "^$") == upgradeRunName
}

// sweep plays the runs of a scenario, and collects their results.
type sweep struct {
	scenario Scenario
	options  Options
	// ifSelected calls body if the user wants the run with that name. It is called concurrently.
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

// sweepUpgrade plays the upgrade on a control plane of its own, because CRDs are cluster-wide.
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

	s.progress.startPhase("playing the upgrade", 1)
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

// sweepFaults plays the baseline runs, and then a run for each fault.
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
		if len(res.findings) > 0 { // Every run with a fault would only repeat these findings.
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

// executeBaselines plays the runs without faults. They start in different seconds, so that any value
// that is derived from the clock varies between them.
func (s *sweep) executeBaselines(ctx context.Context, runner *runner) ([]*result, error) {
	s.progress.startPhase("playing the scenario without faults", s.scenario.Baselines)
	runs, start := make([]*result, s.scenario.Baselines), time.Now()
	return runs, s.inParallel(ctx, len(runs), func(ctx context.Context, i int) (err error) {
		if err := sleep(ctx, time.Until(start.Add(time.Duration(i)*1100*time.Millisecond))); err != nil {
			return err
		}
		runs[i], err = runner.execute(ctx, fault{}, nil, runBaseline)
		return err
	})
}

// executeFaults plays the selected faults, and adds their results to s.results in the order of listFaults.
func (s *sweep) executeFaults(ctx context.Context, runner *runner, b *baseline) error {
	steps := s.scenario.Steps
	for step := range steps {
		s.progress.out.Print("  ", b.describeWrites(step))
	}
	// A fault that lasts into the next step may make the controller skip a part of its step. The
	// run that skips the step entirely shows what may differ then, even if it is not selected.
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
	s.progress.startPhase("playing it with faults", len(faults))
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
		return fmt.Errorf("none of the %d runs is selected: a request that the controller does not always send has no run", len(faults))
	case len(runs) > 0 && !slices.ContainsFunc(runs, func(res *result) bool { return !s.results.endedEarly(res) }):
		return errors.New("every run has ended early because of nondeterminism: " +
			"check that no run leaves anything behind for the next, or ignore what differs")
	}
	return nil
}

// executeFault plays the run for one fault. If the run differs from the baseline before its fault, it
// has not tested that fault, so it is played again, up to three times in all.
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

// inParallel calls work for each number below n. The first error cancels all other calls.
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
