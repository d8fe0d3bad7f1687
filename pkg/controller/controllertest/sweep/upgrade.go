package sweep

import (
	"context"
	"errors"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// upgradeRunName is the name of the run that tests an upgrade.
const upgradeRunName = "upgrade"

// runUpgrade returns a function for runner.execute that runs the test described by
// Scenario.Upgrade. The CRDs of the previous version must already be installed in plane.
func runUpgrade(plane *controlplane.ControlPlane) func(*run, *result) error {
	return func(r *run, res *result) error {
		c, upgrade := newChecker(r, res), r.scenario.Upgrade
		if err := r.startController(upgrade.Previous); err != nil {
			return err
		}
		if err := runSteps(c, 0, upgrade.AfterStep); err != nil || len(res.findings) > 0 {
			return err // The caller reports that the previous version failed.
		}
		if err := r.stopController(); err != nil {
			return err
		}

		for n := upgrade.AfterStep; n < len(r.executor.steps); n++ {
			if step := r.executor.steps[n]; len(step.want)+len(step.gone) == 0 {
				res.stepsWithoutWant = append(res.stepsWithoutWant, strconv.Itoa(n+1))
			}
		}

		r.injector.inject(r.controller)
		err := upgradeController(c, plane)
		if err == nil {
			err = runRemainingSteps(c)
		}
		if r.ctx.Err() != nil {
			err = context.Cause(r.ctx)
		}
		controllerErr, isControllerError := errors.AsType[controllerError](err)
		_, isRejection := errors.AsType[*apierrors.StatusError](err)
		switch {
		case isControllerError:
			res.findings = append(res.findings, failure("the new version", "", string(controllerErr)))
		case r.ctx.Err() != nil: // The sweep itself failed or was interrupted.
			return err
		case errors.Is(err, errBlocked):
			res.findings = append(res.findings, failure("the scenario", err.Error(), ""))
		case isRejection, meta.IsNoMatchError(err):
			res.findings = append(res.findings, failure("the API server", "rejects", err.Error()))
		default:
			return err
		}
		return nil
	}
}

// upgradeController updates the CRDs, starts the new version of the controller, and waits until the
// cluster is idle. It then compares the objects with their state before the upgrade, and records
// the differences in c.result.
func upgradeController(c *checker, plane *controlplane.ControlPlane) error {
	lastRevision, err := c.scope.cluster.currentRevision(c.ctx)
	if err != nil {
		return err
	}
	for _, path := range c.scenario.CRDs {
		if err := plane.ApplyFile(c.ctx, path); err != nil {
			return err
		}
	}
	c.scope.cluster.mapper.Reset()
	if err := c.startController(c.scenario.Controller); err != nil {
		return err
	}
	// There is no baseline to compare with, so only a long idle period shows that the upgrade is
	// complete. For example, an operator can pause for seconds between two workloads. This extra
	// wait gives a slow upgrade more time before checkStep reports that the controller never
	// becomes idle.
	timeout := c.scenario.Timeout
	if _, err := c.activity.waitFor(c.ctx, func() (bool, error) { return c.activity.isIdleFor(timeout), nil }); err != nil {
		return err
	}
	if err := c.checkStep(c.scenario.Upgrade.AfterStep-1, timeout); err != nil {
		return err
	}

	history := c.recorder.history()
	before, between := history.splitAt(lastRevision)
	findings, changes := compare.CompareUpgrade(compare.UpgradeSnapshot{
		Before: before.latest(), Between: between, After: history.latest(), WritesStatus: c.requests.snapshot().objectsWithStatusWrites(),
	}, c.normalizer)
	findings, ignoredFindings := c.ignore.Filter(findings)
	changes, ignoredChanges := c.ignore.Filter(changes)
	c.result.findings, c.result.changes = append(findings, c.result.findings...), changes
	c.result.ignored = append(ignoredFindings, ignoredChanges...)
	return nil
}

// runRemainingSteps runs the steps that follow the upgrade. It runs them even if the upgrade
// already caused a finding, such as a rollout, so that broken steps are reported too. It skips them
// only if a Step.Want or Step.Gone was not met after the upgrade.
func runRemainingSteps(c *checker) error {
	if c.result.hasUnmetWant {
		return nil
	}
	upgradeFindings := c.result.findings
	c.result.findings = nil
	err := runSteps(c, c.scenario.Upgrade.AfterStep, len(c.scenario.Steps))
	c.result.findings = compare.AppendNew(upgradeFindings, c.result.findings)
	return err
}
