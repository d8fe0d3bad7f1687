package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// StartPrometheus runs Prometheus with a configuration until the test ends, and returns its address.
func StartPrometheus(t testing.TB, config string) string {
	t.Helper()
	dir, address := t.TempDir(), FreeAddress(t)
	if err := os.WriteFile(dir+"/config.yaml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	prometheus := exec.CommandContext(t.Context(), LookPath(t, "prometheus"), "--log.level=warn",
		"--config.file="+dir+"/config.yaml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address)
	prometheus.Stderr, prometheus.SysProcAttr = t.Output(), controlplane.ChildAttributes()
	if err := prometheus.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prometheus.Wait() }) // Wait reports that the context has killed the process.
	return address
}

// QueryPrometheus evaluates a PromQL expression. It returns one line "map[label:value ...] number"
// for each series whose value is not NaN. The lines are sorted.
func QueryPrometheus(address, expression string) (string, error) {
	var response struct {
		Status string
		Data   struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	body := HTTPGet("http://" + address + "/api/v1/query?query=" + url.QueryEscape(expression))
	if json.Unmarshal([]byte(body), &response) != nil || response.Status != "success" {
		return "", errors.New(body)
	}
	var lines []string
	for _, series := range response.Data.Result {
		if series.Value[1] != "NaN" {
			lines = append(lines, fmt.Sprintf("%v %v", series.Metric, series.Value[1]))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), nil
}
