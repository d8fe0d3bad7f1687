package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const alertsFile = "../../manifests/monitoring/prometheusrule.yaml"

// testRules has promtool check the alerts and run test cases on them.
func testRules(t *testing.T, cases string) {
	promtool := tool(t, "promtool")
	text := read(t, alertsFile)
	command := regexp.MustCompile(`#   (sed .*) >`).FindStringSubmatch(text)[1] // which that file recommends
	if !strings.Contains(read(t, "../../docs/operate.md"), command) {
		t.Errorf("docs/operate.md lacks the command %q of %s", command, alertsFile)
	}
	sed := exec.Command("sh", "-c", command)
	sed.Dir = "../.."
	rules, err := sed.Output()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, content := range map[string]string{"rules.yaml": string(rules), "cases.yaml": cases} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{{"check", "rules", "rules.yaml"}, {"test", "rules", "cases.yaml"}} {
		run := exec.Command(promtool, args...)
		run.Dir = dir
		if out, err := run.CombinedOutput(); err != nil {
			t.Errorf("%s: got %v, want success:\n%s", run, err, out)
		}
	}
}

func TestAlerts(t *testing.T) {
	t.Parallel()
	testRules(t, read(t, "testdata/alerts.yaml"))
}

func TestEachAlertHasARunbook(t *testing.T) {
	t.Parallel()
	text := read(t, alertsFile)
	runbooks := regexp.MustCompile(`runbook_url: .*/main/(.*)`).FindAllStringSubmatch(text, -1)
	if alerts := strings.Count(text, "- alert: "); alerts != len(runbooks) {
		t.Errorf("got %d runbooks, want one for each of %d alerts", len(runbooks), alerts)
	}
	for _, runbook := range runbooks {
		read(t, "../../"+runbook[1])
	}
}

// metricsInAlerts returns the names of the metrics that the alerts use, except those that exist only for some objects.
func metricsInAlerts(t *testing.T) []string {
	names := regexp.MustCompile(`\b(steadwatch|workqueue|leader_election)_\w+`).FindAllString(read(t, alertsFile), -1)
	return slices.DeleteFunc(names, func(name string) bool {
		return name == "steadwatch_shard_objects" || name == "steadwatch_objects_not_ready"
	})
}

func read(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
