package sweep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// Test sweeps a scenario, and fails with a report if it finds harm. Each run is a subtest, which go test's -run can select, and -v
// shows the progress. With -short it skips.
func Test(t *testing.T, scenario Scenario) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs a control plane: run it without -short")
	}
	options := Options{Progress: t.Output(), Repeat: func(run string) string {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(t.Name()+"/"+run), "/", "$/^")
		return fmt.Sprintf("go test%s -run '^%s$'", buildTags(), pattern)
	}}
	asSubtest := func(name string, play func() (hasHarm bool)) {
		t.Run(name, func(t *testing.T) {
			if play() {
				t.Fail() // the report explains it
			}
		})
	}
	report, err := sweepScenario(t.Context(), scenario, options, asSubtest)
	switch {
	case err != nil:
		t.Fatal(err)
	case len(report.Causes) > 0:
		t.Error(report)
	default:
		t.Log(report)
	}
}

// Options are for Run. All are optional.
type Options struct {
	// Only selects runs by their names.
	Only *regexp.Regexp
	// Build allows it to download or compile the programs of the control plane.
	Build bool
	// Progress gets a line for each phase, and at least one every 20 seconds.
	Progress io.Writer
	// Repeat returns the command that repeats a run, for the report.
	Repeat func(run string) string
}

// Run is [Test] for a program, or for a test that expects harm. An error means that it could not sweep the scenario.
func Run(ctx context.Context, scenario Scenario, options Options) (*Report, error) {
	if options.Progress == nil {
		options.Progress = io.Discard
	}
	return sweepScenario(ctx, scenario, options, func(name string, play func() bool) {
		if options.Only == nil || options.Only.MatchString(name) {
			play()
		}
	})
}

// sweep is what the runs of a scenario share.
type sweep struct {
	Scenario
	cluster       *cluster
	ignored       ignoreList
	sharedSecrets Objects    // that exist before the runs
	reference     *reference // nil during the runs without faults
}

// selector calls play, unless the run with that name is not wanted. Calls are concurrent.
type selector func(name string, play func() (hasHarm bool))

func sweepScenario(ctx context.Context, scenario Scenario, options Options, selectRun selector) (_ *Report, err error) {
	if err := scenario.validate(); err != nil {
		return nil, err
	}
	s := &sweep{Scenario: scenario.withDefaults()}
	if s.ignored, err = newIgnoreList(s.Ignore); err != nil {
		return nil, err
	}
	progress := startProgress(options.Progress)
	defer progress.stop()

	plane, err := s.prepareControlPlane(ctx, options.Build, progress)
	if err != nil {
		return nil, err
	}
	if plane != s.ControlPlane {
		defer plane.Stop()
	}
	if s.cluster, err = newCluster(plane.Config()); err != nil {
		return nil, err
	}
	list, err := s.cluster.client.Resource(secrets).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		s.sharedSecrets = append(s.sharedSecrets, &list.Items[i])
	}

	runs, err := s.playReferences(ctx, progress)
	if i := slices.IndexFunc(runs, (*run).hasHarm); err == nil && i >= 0 {
		return newReport(runs[i:i+1], options.Repeat), nil
	}
	if err == nil {
		s.reference, err = newReference(runs, s.ignored)
	}
	if err == nil {
		runs, err = s.playFaults(ctx, progress, selectRun)
	}
	if err != nil {
		return nil, errors.Join(plane.Err(), err)
	}
	return newReport(runs, options.Repeat), plane.Err()
}

// prepareControlPlane returns a control plane with the CRDs: that of the scenario, or else a new one.
func (s *sweep) prepareControlPlane(ctx context.Context, build bool, progress *progress) (*controlplane.ControlPlane, error) {
	if s.ControlPlane == nil {
		progress.begin("starting a control plane", 0)
		return controlplane.Start(ctx, controlplane.Config{Full: true, CRDs: s.CRDs, Build: build, Out: progress.out.Writer()})
	}
	for _, path := range s.CRDs {
		if err := s.ControlPlane.ApplyFile(ctx, path); err != nil {
			return nil, err
		}
	}
	return s.ControlPlane, nil
}

// playReferences plays the runs without faults. They start in different seconds, so that what derives from the clock differs.
func (s *sweep) playReferences(ctx context.Context, progress *progress) ([]*run, error) {
	progress.begin("playing the scenario without faults", s.References)
	runs, start := make([]*run, s.References), time.Now()
	err := s.inParallel(ctx, len(runs), func(ctx context.Context, i int) (err error) {
		defer progress.left.Add(-1)
		if err := sleep(ctx, time.Until(start.Add(time.Duration(i)*1100*time.Millisecond))); err != nil {
			return err
		}
		runs[i], err = s.play(ctx, fault{}, nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	return runs, nil
}

// playFaults returns the runs that selectRun has selected.
func (s *sweep) playFaults(ctx context.Context, progress *progress, selectRun selector) ([]*run, error) {
	faults := listFaults(s.Steps, s.reference)
	for step := range s.Steps {
		progress.out.Print("  ", s.reference.describeWrites(step))
	}
	progress.begin("playing it with faults", len(faults))
	// The run that skips a step is also a reference for those that may skip a part of it, even if it is not selected itself.
	var skipping []func() (*run, error)
	for step := range s.Steps {
		skipping = append(skipping, sync.OnceValues(func() (*run, error) { return s.play(ctx, skipFault(step), nil) }))
	}
	play := func(ctx context.Context, f fault) (*run, error) {
		if f.until != nextStep || f.step == len(s.Steps)-1 {
			return s.play(ctx, f, nil)
		}
		skipped, err := skipping[f.step]()
		if err != nil || f == skipFault(f.step) {
			return skipped, err
		}
		if !skipped.hasSkipped {
			return s.play(ctx, f, nil)
		}
		return s.play(ctx, f, skipped.outcomes)
	}

	runs := make([]*run, len(faults))
	err := s.inParallel(ctx, len(faults), func(ctx context.Context, i int) (err error) {
		defer progress.left.Add(-1)
		selectRun(faults[i].name, func() bool {
			runs[i], err = play(ctx, faults[i])
			return err == nil && runs[i].hasHarm()
		})
		return err
	})
	runs = slices.DeleteFunc(runs, func(r *run) bool { return r == nil })
	if err == nil && len(runs) == 0 {
		return nil, fmt.Errorf("none of the %d runs is selected: a write that the controller does not always make has none", len(faults))
	}
	return runs, err
}

// inParallel calls work for each number below n. The first error ends all calls.
func (s *sweep) inParallel(ctx context.Context, n int, work func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	workqueue.ParallelizeUntil(ctx, s.Parallel, n, func(i int) {
		if err := work(ctx, i); err != nil {
			cancel(err)
		}
	})
	return context.Cause(ctx)
}
