package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// Prometheus also loads the manager's alerts. This operator does not use the manager, so none of
// those alerts may fire.
func TestAlertFiresAndResolves(t *testing.T) {
	t.Parallel()
	e2e.LookPath(t, "prometheus") // skips the test early if that is missing
	f := newFixture(t)
	f.storeFoo("good", "1")
	p := f.start(withControllerRuntime)
	f.waitForMetric(p, "stale", "0")
	prometheus := f.startPrometheus(p.metrics.Listener.Addr().String())
	const (
		active = `count by (alertname) (ALERTS)` // pending or firing
		firing = `count by (alertname) (ALERTS{alertstate="firing"})`
	)

	f.storeFoo("bad", `"many"`)
	f.waitForAlerts(prometheus, firing, "SteadwatchObjectsUndecodable")
	f.waitForAlerts(prometheus, active, "SteadwatchObjectsUndecodable")

	f.storeFoo("bad", "2")
	f.waitForAlerts(prometheus, active)
}

// startPrometheus returns the address of a Prometheus that scrapes target until the test ends. Its rules wait for only
// two seconds.
func (f *fixture) startPrometheus(target string) string {
	f.Helper()
	dir := f.TempDir()
	for name, file := range map[string]string{"manager.yaml": "prometheusrule.yaml", "informers.yaml": "informers/prometheusrule.yaml"} {
		_, spec, _ := strings.Cut(e2e.ReadFile(f.T, "../../../manifests/monitoring/"+file), "\nspec:\n")
		rules := regexp.MustCompile(`\bfor: \w+`).ReplaceAllString(spec, "for: 2s")
		f.must(os.WriteFile(filepath.Join(dir, name), []byte(rules), 0o600))
	}
	return e2e.StartPrometheus(f, fmt.Sprintf(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: my-operator, static_configs: [{targets: [%q]}]}]`, dir+"/*.yaml", target))
}

// waitForAlerts waits until a query returns exactly these alerts.
func (f *fixture) waitForAlerts(prometheus, query string, want ...string) {
	f.Helper()
	poll.Eventually(f, query, func() error {
		series, err := e2e.QueryPrometheus(prometheus, query)
		if err != nil {
			return err
		}
		var got []string
		for _, match := range regexp.MustCompile(`alertname:(\w+)`).FindAllStringSubmatch(series, -1) {
			got = append(got, match[1])
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got the alerts %q, want %q", got, want)
		}
		return nil
	})
}
