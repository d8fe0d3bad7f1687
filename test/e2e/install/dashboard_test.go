package install

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestDashboard sends every query of the dashboard to a Prometheus that scrapes a leader, its standby, a shard and
// another manager, under load and with one fault for each table.
func TestDashboard(t *testing.T) {
	t.Parallel()
	e2e.LookPath(t, "prometheus") // skips the test early if that is missing
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.UseNamespace("team-a")
	f.Install("manifests/namespaced", "")
	f.Must(f.Kube.RbacV1().RoleBindings("team-b").Delete(t.Context(), "steadwatch", metav1.DeleteOptions{}))
	prometheus := e2e.StartPrometheus(t, fmt.Sprintf(`
global: {scrape_interval: 2s}
scrape_configs:
- {job_name: steadwatch, static_configs: [{targets: [%q, %q, %q]}]}
- {job_name: tenants, static_configs: [{targets: [%q]}]}`,
		f.RunInstalled("steadwatch", e2e.LongLeaseFlag).MetricsAddress, f.RunInstalled("steadwatch", e2e.LongLeaseFlag).MetricsAddress,
		f.RunBinary(f.ControlPlane.KubeconfigFile(), "--shard=blue", e2e.LongLeaseFlag).MetricsAddress,
		f.RunNamespaceManager("tenants")))

	f.ApplyWebApp("blocked", "steadwatch.tejo.dev/shard: blue", "configRef: missing")
	f.ApplyWebApp("stray", "steadwatch.tejo.dev/shard: green", "")
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")
	f.CorruptApp("1")

	// What some panels must show, as patterns for the result of e2e.QueryPrometheus. All others need at least one number.
	want := map[string]string{
		"Leaders":                    `(?s)name:steadwatch-shard-blue\] 1\n.*name:steadwatch\] 1\n.*name:tenants\] 1`,
		"Stale caches":               `job:steadwatch\] [1-9]`,
		"Failing objects":            `job:tenants\] [1-9]`,
		"Objects that are not Ready": `object_namespace:team-a reason:ConfigMap\w+\] 1`,
		"Undecodable objects":        `^map\[resource:webapps.platform.tejo.dev\] 1$`,
		"Stale resources":            `watched_namespace:team-b\] 1`,
		"Shards without a leader":    `^map\[controller:webapp object_shard:green\] 1$`,
		"Requests by status code":    `code:403`,

		"Silent watches and forced relists in the last hour": `resource:webapps`,
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	f.Must(json.Unmarshal([]byte(e2e.ReadFile(t, "../../../manifests/monitoring/dashboard.json")), &dashboard))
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
					f.ApplyWebApp(fmt.Sprint("load-", load), "", "replicas: 1")
				}
				got, err := e2e.QueryPrometheus(prometheus, variables.Replace(target.Expr))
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
