package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

const (
	alertsFile         = "../../../manifests/monitoring/prometheusrule.yaml"
	informerAlertsFile = "../../../manifests/monitoring/informers/prometheusrule.yaml"
)

// extractCommand returns the command that a PrometheusRule manifest recommends for converting it to
// a plain rule file.
func extractCommand(t *testing.T, file string) string {
	return regexp.MustCompile(`#   (sed .*) >`).FindStringSubmatch(e2e.ReadFile(t, file))[1]
}

func extractRules(t *testing.T, file string) string {
	sed := exec.Command("sh", "-c", extractCommand(t, file))
	sed.Dir = "../../.."
	return string(e2e.Output(t, sed))
}

// testRules uses promtool to check the alerts and to run the given test cases on them.
func testRules(t *testing.T, cases string) {
	promtool, dir := e2e.LookPath(t, "promtool"), t.TempDir()
	files := map[string]string{
		"manager.yaml":   extractRules(t, alertsFile),
		"informers.yaml": extractRules(t, informerAlertsFile),
		"cases.yaml":     cases,
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{{"check", "rules", "manager.yaml", "informers.yaml"}, {"test", "rules", "cases.yaml"}} {
		run := exec.Command(promtool, args...)
		run.Dir = dir
		if out, err := run.CombinedOutput(); err != nil {
			t.Errorf("%s: got %v, want success:\n%s", run, err, out)
		}
	}
}

func TestAlerts(t *testing.T) {
	t.Parallel()
	testRules(t, e2e.ReadFile(t, "testdata/alerts.yaml"))
	testRules(t, e2e.ReadFile(t, "testdata/informer-alerts.yaml"))
	if command := extractCommand(t, alertsFile); !strings.Contains(e2e.ReadFile(t, "../../../docs/reference/operate.md"), command) {
		t.Errorf("docs/reference/operate.md lacks the command %q of %s", command, alertsFile)
	}
}

func TestEachAlertHasARunbook(t *testing.T) {
	t.Parallel()
	text := e2e.ReadFile(t, alertsFile) + e2e.ReadFile(t, informerAlertsFile)
	runbooks := regexp.MustCompile(`runbook_url: .*/main/(.*)`).FindAllStringSubmatch(text, -1)
	if alerts := strings.Count(text, "- alert: "); alerts != len(runbooks) {
		t.Errorf("got %d runbooks, want one for each of %d alerts", len(runbooks), alerts)
	}
	for _, runbook := range runbooks {
		e2e.ReadFile(t, "../../../"+runbook[1]) // fails if it does not exist
	}
}

// metricsInAlerts returns the names of the metrics that the alerts use, except those that exist only for some objects.
func metricsInAlerts(t *testing.T) []string {
	names := regexp.MustCompile(`\b(steadwatch|workqueue|leader_election)_\w+`).FindAllString(e2e.ReadFile(t, alertsFile), -1)
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains([]string{
			"steadwatch_shard_objects", "steadwatch_objects_not_ready", "steadwatch_objects_paused", "steadwatch_finished_objects_total",
			"steadwatch_conversion_served",
		}, name)
	})
}
