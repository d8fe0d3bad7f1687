//go:build long

package faults

import (
	"net/http"
	"testing"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The writes to the Deployments of one namespace hang, as they do behind a dead admission webhook.
func TestHungNamespace(t *testing.T) {
	t.Parallel()
	hung, healthy := e2e.NewFixture(t, e2e.SharedControlPlane(t)), e2e.NewFixture(t, e2e.SharedControlPlane(t))
	proxy := hung.StartProxy(hung.ControlPlane.Config())
	p := hung.RunBinary(hung.KubeconfigOf(proxy.Config()), "--reconcile-timeout=20s", "--namespaces="+hung.Namespace+","+healthy.Namespace)
	hung.CreateApp()
	hung.RollOut()
	hung.WaitForCondition("Ready", "True Available")
	healthy.CreateApp()
	e2e.Await(t, "the first rollout", deploymentHasImage(healthy, "web", "web:1"))

	lift := proxy.Add(faultproxy.Rule{
		Method: http.MethodPatch,
		URL:    "/" + hung.Namespace + "/deployments/",
		Freeze: true,
	})
	start, names := time.Now(), []string{"web", "b", "c", "d", "e", "f"}
	hung.PatchApp(`{"image": "web:2"}`)
	for _, name := range names[1:] {
		hung.ApplyWebApp(name, "", "")
	}
	hung.WaitForResponse("http://"+p.DebugAddress+"/debug/queue", "4 processing on 5 workers, 2 queued")

	healthy.PatchApp(`{"image": "web:2"}`)
	took, err := e2e.TimeUntil(time.Second, deploymentHasImage(healthy, "web", "web:2"))
	healthy.Check("the edit after "+e2e.Seconds(took), err)
	for _, name := range names {
		hung.WaitForConditionOf(name, "Ready", "False Timeout")
	}
	t.Logf("the edit took %s, and all hung objects report a timeout after %s",
		e2e.Seconds(took), e2e.Seconds(time.Since(start)))
	hung.Check("whether that took at most a minute", e2e.Equal(time.Since(start) <= time.Minute, true))
	hung.WaitForEvent("Timeout")

	lift()
	e2e.Await(t, "the recovery", deploymentHasImage(hung, "web", "web:2"))
	hung.RollOut()
	hung.WaitForCondition("Ready", "True Available")
}
