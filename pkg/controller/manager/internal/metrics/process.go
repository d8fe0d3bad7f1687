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
	Canary    *canary.Canary // nil if it is disabled
}

// CollectProcess sends the metrics that exist once in a process.
func CollectProcess(samples chan<- prometheus.Metric, p Process) {
	samples <- gauge("steadwatch_build_info", "Always 1.", prometheus.Labels{"version": p.Version, "go_version": runtime.Version()}, 1)

	var isLeader float64
	if p.IsLeader {
		isLeader = 1
	}
	samples <- gauge("leader_election_master_status", "1 if this process is the leader.", prometheus.Labels{"name": p.LeaseName}, isLeader)

	if p.Canary != nil {
		lastObserved := max(p.Canary.LastObserved().Unix(), 0) // the zero time is before 1970
		samples <- gauge("steadwatch_canary_last_observed_timestamp_seconds",
			"Time of the latest canary write that a watch has delivered; 0 if there is none.", nil, float64(lastObserved))
	}
}
