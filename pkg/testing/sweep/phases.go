package sweep

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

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
	s.withoutFaults = append(s.withoutFaults, res)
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
		if err := plane.WaitForGarbageCollector(ctx); err != nil {
			return err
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
	s.withoutFaults = append(s.withoutFaults, runs...)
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
	if err := checkExternalUse(s.scenario.External, runs[0]); err != nil {
		return err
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
	return &runner{
		scenario: s.scenario, ignore: s.ignore, isVerbose: s.options.Verbose,
		cluster: cluster, secrets: existing, certificate: s.certificate,
	}, err
}

// executeBaselines runs the scenario several times without faults and returns the results. The runs
// start more than a second apart, so that values derived from the clock differ between them.
func (s *sweep) executeBaselines(ctx context.Context, runner *runner) ([]*result, error) {
	s.progress.Print("running the scenario without faults")
	var first []*result
	if s.certificate != nil { // The controller may ignore the proxy, so one run goes ahead alone.
		res, err := runner.execute(ctx, fault{}, runBaseline)
		if err != nil {
			return nil, err
		}
		first = append(first, res)
	}
	runs := make([]*result, s.scenario.Baselines-len(first))
	start := time.Now()
	err := s.inParallel(ctx, len(runs), func(ctx context.Context, i int) (err error) {
		if err := sleep(ctx, time.Until(start.Add(time.Duration(i)*1100*time.Millisecond))); err != nil {
			return err
		}
		runs[i], err = runner.execute(ctx, fault{}, runBaseline)
		return err
	})
	return append(first, runs...), err
}
