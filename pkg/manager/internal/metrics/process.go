package metrics

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

// Process is the state of a manager at the time of a scrape.
type Process struct {
	Version   string
	LeaseName string
	IsLeader  bool
	Canary    *canary.Canary // nil if the canary is disabled
}

// CollectProcess sends the process-wide metrics to samples. They report the version, whether the
// process is the leader, and when a watch last delivered a write to the canary Lease.
func CollectProcess(samples chan<- prometheus.Metric, p Process) {
	samples <- gauge("steadwatch_build_info", "Reports the version of this binary in its labels. The value is always 1.",
		prometheus.Labels{"version": p.Version, "go_version": runtime.Version()}, 1)

	var isLeader float64
	if p.IsLeader {
		isLeader = 1
	}
	samples <- gauge("leader_election_master_status", "1 if this process is the leader.", prometheus.Labels{"name": p.LeaseName}, isLeader)

	if p.Canary != nil {
		// Report 0 for the zero time, whose Unix time is negative.
		lastObserved := max(p.Canary.LastObserved().Unix(), 0)
		samples <- gauge("steadwatch_canary_last_observed_timestamp_seconds",
			"Unix time of the latest write to the canary Lease that a watch delivered, or 0 if there is none.", nil, float64(lastObserved))
	}
}
