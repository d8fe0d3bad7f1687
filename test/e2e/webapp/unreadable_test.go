package webapp

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// SECURITY.md assumes an API server that can serve what it has stored. This test shows what happens
// otherwise, even to a process that does not watch the namespace of the unreadable object.
func TestUnreadableWebAppStopsAllNamespacesUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{CRDs: []string{"../../../manifests/crd"}}))
	other := e2e.NewFixture(t, f.ControlPlane)
	other.ApplyWebApp("broken", "", "")
	other.ApplyWebApp("intact", "", "")
	p := f.RunBinary(f.ControlPlane.KubeconfigFile(), e2e.LongLeaseFlag)
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	key := "/registry/platform.tejo.dev/webapps/" + other.Namespace + "/broken"
	backup, err := f.ControlPlane.EtcdGet(t.Context(), key)
	f.Must(err)

	_, err = f.ControlPlane.EtcdPut(t.Context(), key, []byte("{broken"))
	f.Must(err)

	poll.Eventually(t, "the log", func() error { return e2e.Contains(p.Log(), "storage is (re)initializing") })
	waitForStaleMetric(f, p, "1")
	f.PatchApp(`{"image": "web:2"}`)
	f.Check("the output of the runbook", e2e.Equal(findUnreadableObject(other, "broken", "intact"),
		"unreadable namespace: "+other.Namespace+"\nunreadable key: "+key+"\n"))
	rejectedBefore := rejectedLists(f)
	e2e.Await(t, "a relist to be rejected too", func() error { return e2e.Equal(rejectedLists(f) != rejectedBefore, true) })
	f.WaitForDeployment("the old image", e2e.HasImage("web:1"))

	_, err = f.ControlPlane.EtcdPut(t.Context(), key, backup)
	f.Must(err)

	f.WaitForDeployment("the new image", e2e.HasImage("web:2"))
	waitForStaleMetric(f, p, "0")
}

func waitForStaleMetric(f *e2e.Fixture, p *e2e.Process, want string) {
	f.Helper()
	series := regexp.MustCompile(`steadwatch_informer_stale{.*webapps.*`)
	poll.Eventually(f, "the metric of the informer", func() error {
		return e2e.Contains(series.FindString(e2e.HTTPGet("http://"+p.MetricsAddress+"/metrics")), "} "+want)
	})
}

// rejectedLists returns the API server's metric for the lists of WebApps that have received a 429.
func rejectedLists(f *e2e.Fixture) string {
	metrics, err := f.Kube.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(f.Context())
	f.Must(err)
	return string(regexp.MustCompile(`apiserver_request_total{code="429".*resource="webapps".*verb="LIST".*`).Find(metrics))
}

// findUnreadableObject runs the commands of the runbook, and returns their output. The control plane
// has no etcdctl, so a shell function prints the requested prefix with each of the given names.
func findUnreadableObject(f *e2e.Fixture, names ...string) string {
	script := fmt.Sprintf(`etcdctl() { for name in %s; do echo "$4$name"; done; }`, strings.Join(names, " "))
	_, section, _ := strings.Cut(e2e.ReadFile(f.T, "../../../docs/runbooks/informer-stale.md"), "## Find an unreadable object")
	for _, block := range regexp.MustCompile("(?s)```sh(.*?)```").FindAllStringSubmatch(section, -1) {
		script += strings.ReplaceAll(block[1], "team-a", f.Namespace)
	}
	return string(e2e.Output(f, f.AsAdmin("sh", "-c", script)))
}
