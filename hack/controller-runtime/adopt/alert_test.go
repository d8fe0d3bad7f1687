package adopt

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// Prometheus has the manager's rules too, none of which may fire for this operator.
func TestAlertFiresAndResolves(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("needs prometheus: install it and add it to PATH")
	}
	f := newFixture(t)
	f.storeFoo("good", "1")
	p := f.start(withControllerRuntime)
	f.waitForMetric(p, "stale", "0")
	prometheus := f.startPrometheus(program, p.metrics.Listener.Addr().String())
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
func (f *fixture) startPrometheus(program, target string) string {
	f.Helper()
	dir := f.TempDir()
	write := func(name, content string) { f.must(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600)) }
	for name, file := range map[string]string{"manager.yaml": "prometheusrule.yaml", "informers.yaml": "informers/prometheusrule.yaml"} {
		manifest, err := os.ReadFile("../../../manifests/monitoring/" + file)
		f.must(err)
		_, spec, _ := strings.Cut(string(manifest), "\nspec:\n")
		write(name, regexp.MustCompile(`\bfor: \w+`).ReplaceAllString(spec, "for: 2s"))
	}
	write("config.yaml", fmt.Sprintf(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [manager.yaml, informers.yaml]
scrape_configs: [{job_name: my-operator, static_configs: [{targets: [%q]}]}]`, target))

	port, err := controlplane.FreePort()
	f.must(err)
	address := "127.0.0.1:" + port
	prometheus := exec.CommandContext(f.Context(), program, "--log.level=warn",
		"--config.file="+dir+"/config.yaml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address)
	prometheus.Stderr, prometheus.SysProcAttr = f.Output(), controlplane.ChildAttributes()
	f.must(prometheus.Start())
	f.Cleanup(func() { _ = prometheus.Wait() }) // which reports that the context has killed it
	return address
}

// waitForAlerts waits until a query returns exactly these alerts.
func (f *fixture) waitForAlerts(prometheus, query string, want ...string) {
	f.Helper()
	poll.Eventually(f, query, func() error {
		body, err := get("http://" + prometheus + "/api/v1/query?query=" + url.QueryEscape(query))
		if err != nil {
			return err
		}
		var response struct {
			Status string
			Data   struct {
				Result []struct{ Metric struct{ Alertname string } }
			}
		}
		if json.Unmarshal([]byte(body), &response) != nil || response.Status != "success" {
			return fmt.Errorf("got %q, want a result", body)
		}
		var got []string
		for _, series := range response.Data.Result {
			got = append(got, series.Metric.Alertname)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got the alerts %q, want %q", got, want)
		}
		return nil
	})
}
