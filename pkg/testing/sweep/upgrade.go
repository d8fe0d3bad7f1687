package sweep

import (
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/external"
)

// upgradeRunName is the name of the run that tests an upgrade.
const upgradeRunName = "upgrade"

// runUpgrade runs the test described by Scenario.Upgrade. The CRDs of the previous version must
// already be installed in plane.
func runUpgrade(c *checker, plane *controlplane.ControlPlane) error {
	upgrade := c.scenario.Upgrade
	res := c.result
	if err := c.startController(upgrade.Previous); err != nil {
		return err
	}
	if err := runSteps(c, 0, upgrade.AfterStep); err != nil || len(res.findings) > 0 {
		return err // The caller reports that the previous version failed.
	}
	if err := c.stopController(); err != nil {
		return err
	}
	c.injector.inject(c.controller)
	if err := upgradeController(c, plane); err != nil || res.hasUnmetWant {
		return err
	}

	// Run the remaining steps even after a finding such as a rollout, to report broken steps too.
	upgradeFindings := res.findings
	res.findings = nil
	err := runSteps(c, upgrade.AfterStep, len(c.scenario.Steps))
	// A write during the start proves nothing, because it need not come from a reconcile.
	if err == nil && len(res.findings) == 0 && !c.requests.snapshot().hasWriteSince(upgrade.AfterStep) {
		res.findings = append(res.findings, failure("the new version", "was not seen to work, because no step made it write: "+
			"add an edit after the upgrade, and if there already is one, read the log with -v", ""))
	}
	res.findings = compare.AppendNew(upgradeFindings, res.findings)
	return err
}

// upgradeController updates the CRDs, starts the new version of the controller, and waits until the
// cluster is idle. It then compares the objects with their state before the upgrade, and records
// the differences in c.result.
func upgradeController(c *checker, plane *controlplane.ControlPlane) error {
	lastRevision, err := c.scope.cluster.currentRevision(c.ctx)
	if err != nil {
		return err
	}
	itemsBefore := c.externalItems()
	for _, path := range c.scenario.CRDs {
		if err := plane.ApplyFile(c.ctx, path); err != nil {
			return err
		}
	}
	if err := plane.WaitForGarbageCollector(c.ctx); err != nil {
		return err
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
	// What the new version creates for itself at its start belongs to no step.
	c.origins = c.origins.With(c.externalItems(), func(item compare.Item) int {
		if item.Owner == compare.NoOwner {
			return external.NoStep
		}
		return c.scenario.Upgrade.AfterStep - 1
	})
	if err := c.checkStep(c.scenario.Upgrade.AfterStep-1, timeout); err != nil {
		return err
	}

	history := c.recorder.history()
	before, between := history.splitAt(lastRevision)
	findings, changes := compare.CompareUpgrade(compare.UpgradeSnapshot{
		Before: before.latest(), Between: between, After: history.latest(), WritesStatus: c.requests.snapshot().objectsWithStatusWrites(),
	}, c.normalizer)
	findings = append(findings, compare.CompareUpgradeItems(itemsBefore, c.externalItems())...)
	findings, ignoredFindings := c.ignore.Filter(findings)
	changes, ignoredChanges := c.ignore.Filter(changes)
	c.result.findings = append(findings, c.result.findings...)
	c.result.changes = changes
	c.result.ignored = append(ignoredFindings, ignoredChanges...)
	return nil
}
