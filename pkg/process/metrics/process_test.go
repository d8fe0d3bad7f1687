package metrics

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestBuildInfoReportsTheVersions(t *testing.T) {
	series := fmt.Sprintf(`steadwatch_build_info{go_version=%q,version="v1.2.3"}`, runtime.Version())
	serve(t, NewBuildInfoCollector("v1.2.3")).CheckMetrics("at any time", map[string]string{series: "1"})
}

func TestLeaderStatusIsReadAtEachScrape(t *testing.T) {
	const series = `leader_election_master_status{name="test"}`
	var isLeader atomic.Bool
	r := serve(t, NewLeaderCollector("test", isLeader.Load))

	r.CheckMetrics("of a standby", map[string]string{series: "0"})
	isLeader.Store(true)
	r.CheckMetrics("of the leader", map[string]string{series: "1"})
}

func TestCanaryTimestampIsZeroUntilAWriteIsObserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const series = "steadwatch_canary_last_observed_timestamp_seconds"
		leases := coordinationclient.NewForConfigOrDie(testapi.Config(testapi.NewServer())).Leases("system")
		c := &canary.Canary{Leases: leases, Name: "test-canary", Interval: time.Minute}
		r, start := serve(t, NewCanaryCollector(c)), time.Now()
		r.CheckMetrics("before the first write", map[string]string{series: "0"})

		testapi.Start(t.Context(), t, func(ctx context.Context) error {
			return c.Run(ctx)
		})
		testapi.Advance(time.Minute)

		r.CheckMetrics("after a minute", map[string]string{series: fmt.Sprint(float64(start.Add(time.Minute).Unix()))})
	})
}
