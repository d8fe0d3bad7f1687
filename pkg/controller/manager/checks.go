package manager

// addBuiltInChecks adds the liveness and readiness checks that every Manager has. To add another
// one, call AddHealthzCheck or AddReadyzCheck here, and test it with checkProbe in manager_test.go.
//
// A check runs on each request of its probe, also on a standby, and must be safe for concurrent
// use. /readyz also has a check for each controller: see controllerSet.readinessChecks.
func (m *Manager) addBuiltInChecks() {
	if elector := m.election.Elector(); elector != nil {
		// This check fails if the process should have given up the Lease long ago.
		leaseDuration := m.options.LeaseDuration
		m.AddHealthzCheck("leader-election", func() error { return elector.Check(leaseDuration) })
	}
	if m.canary != nil {
		m.AddHealthzCheck("watches", m.canary.Check)
	}

	m.AddReadyzCheck("shutdown", m.state.stopping.Err)
}
