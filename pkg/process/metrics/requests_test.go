package metrics

import (
	"testing"
	"testing/synctest"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestMetricsCountRequestsByStatusCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, requests := testapi.Config(testapi.NewServer()), NewRequestRecorder("")
		config.Wrap(requests.Instrument)
		r := serve(t, requests)

		testapi.CheckError(t, "the first create", testapi.Write(t.Context(), config, "config"), "")
		testapi.CheckError(t, "the second create", testapi.Write(t.Context(), config, "config"), "Conflict")

		r.CheckMetrics("after two writes", map[string]string{
			`rest_client_requests_total{code="200",host="apiserver",method="POST"}`:    "1",
			`rest_client_requests_total{code="409",host="apiserver",method="POST"}`:    "1",
			`rest_client_request_duration_seconds_count{host="apiserver",verb="POST"}`: "2",

			`rest_client_request_duration_seconds_bucket{host="apiserver",verb="POST",le="60"}`: "2",
		})
	})
}
