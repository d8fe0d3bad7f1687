package system

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// TestDashboard sends every query of the dashboard to a Prometheus that scrapes a leader, its standby, a shard and
// another manager, under load and with one fault for each table.
func TestDashboard(t *testing.T) {
	t.Parallel()
	program := tool(t, "prometheus")
	f := newFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.useNamespace("team-a")
	f.install("manifests/namespaced", "")
	f.must(f.kube.RbacV1().RoleBindings("team-b").Delete(t.Context(), "steadwatch", metav1.DeleteOptions{}))
	prometheus := f.startPrometheus(program, fmt.Sprintf(`
global: {scrape_interval: 2s}
scrape_configs:
- {job_name: steadwatch, static_configs: [{targets: [%q, %q, %q]}]}
- {job_name: tenants, static_configs: [{targets: [%q]}]}`,
		f.runInstalled("steadwatch").metrics, f.runInstalled("steadwatch").metrics,
		f.runBinary(f.control.KubeconfigFile(), "--shard=blue").metrics, f.runNamespaceManager("tenants")))

	f.applyWebApp("blocked", "steadwatch.tejo.dev/shard: blue", "configRef: missing")
	f.applyWebApp("stray", "steadwatch.tejo.dev/shard: green", "")
	f.createApp()
	f.waitForCondition("Ready", "True Available")
	f.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`)

	// What some panels must show, as patterns for the result of queryPrometheus. All others need at least one number.
	want := map[string]string{
		"Leaders":                    `(?s)name:steadwatch-shard-blue\] 1\n.*name:steadwatch\] 1\n.*name:tenants\] 1`,
		"Stale caches":               `job:steadwatch\] [1-9]`,
		"Failing objects":            `job:tenants\] [1-9]`,
		"Objects that are not Ready": `object_namespace:team-a reason:ConfigMap\w+\] 1`,
		"Undecodable objects":        `^map\[resource:webapps.platform.tejo.dev\] 1$`,
		"Stale resources":            `watched_namespace:team-b\] 1`,
		"Shards without a leader":    `^map\[controller:webapp object_shard:green\] 1$`,
		"Requests by status code":    `code:403`,
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	f.must(json.Unmarshal([]byte(read(t, "../../manifests/monitoring/dashboard.json")), &dashboard))
	variables := strings.NewReplacer("$job", "(steadwatch|tenants)", "$__rate_interval", "5m")
	load, loadRate := 0, flowcontrol.NewTokenBucketRateLimiter(1, 5) // new WebApps per second
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			if runtime.GOOS == "darwin" && strings.Contains(target.Expr, "process_resident_memory_bytes") {
				continue // client_golang needs cgo for it there
			}
			pattern := regexp.MustCompile(cmp.Or(want[panel.Title], ".+"))
			poll.Eventually(t, "the panel "+panel.Title, func() error {
				if loadRate.TryAccept() {
					load++
					f.applyWebApp(fmt.Sprint("load-", load), "", "replicas: 1")
				}
				got, err := queryPrometheus(prometheus, variables.Replace(target.Expr))
				if err != nil {
					return fmt.Errorf("%s: %w", target.Expr, err)
				}
				if !pattern.MatchString(got) {
					return fmt.Errorf("%s: got %q, want a series that matches %q", target.Expr, got, pattern)
				}
				return nil
			})
		}
		delete(want, panel.Title)
	}
	if len(want) > 0 {
		t.Errorf("the dashboard lacks these panels: %v", want)
	}
}

// startPrometheus returns the address of a Prometheus that stops with the test.
func (f *fixture) startPrometheus(program, config string) string {
	f.Helper()
	dir, address := f.TempDir(), freeAddress(f)
	f.must(os.WriteFile(dir+"/config.yaml", []byte(config), 0o600))
	prometheus := exec.CommandContext(f.Context(), program, "--log.level=warn",
		"--config.file="+dir+"/config.yaml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address)
	prometheus.Stderr, prometheus.SysProcAttr = f.Output(), controlplane.ChildAttributes()
	f.must(prometheus.Start())
	f.Cleanup(func() { _ = prometheus.Wait() }) // which reports that the context has killed it
	return address
}

// queryPrometheus returns a sorted line "map[label:value ...] number" for each series whose value is not NaN.
func queryPrometheus(address, expression string) (string, error) {
	var response struct {
		Status string
		Data   struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	body := get("http://" + address + "/api/v1/query?query=" + url.QueryEscape(expression))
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
