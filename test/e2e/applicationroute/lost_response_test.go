package applicationroute

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestLostResponseKeepsTheListenerSetUnderItsHTTPRoute(t *testing.T) {
	t.Parallel()
	for _, listsFail := range []bool{false, true} {
		t.Run(fmt.Sprint("lists fail: ", listsFail), func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.CreateService("shop", 80)
			f.CreateSecret("tls")
			shard := f.StartLaggingShard("")
			f.CreateRoute("web", "", "shop")
			f.ReportAsGateway(e2e.Accepted, "", "")
			f.WaitForRouteCondition("Ready", "True Accepted")
			f.PatchRoute(`{"tlsSecret": "tls"}`)
			f.WaitForRouteCondition("Ready", "False WaitingForGateway")
			shard.Silence("httproutes")
			shard.Update(func() { shard.LoseWrite, shard.ListsFail = "httproutes/web", listsFail })

			f.ReportAsGateway(e2e.Accepted, "Accepted=True", "")
			f.WaitForHTTPRoute("it attached to the ListenerSet", attachedTo("ListenerSet"))
			f.PatchRoute(`{"tlsSecret": null}`)

			if listsFail {
				f.WaitForRouteCondition("Ready", "False ReconcileError")
				shard.ExpectWritesTo("listenersets/web")
				shard.Update(func() { shard.ListsFail = false })
			}
			f.WaitForRouteCondition("Ready", "False WaitingForGateway")
			f.Check("the ListenerSet", e2e.NotFound(f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{})))
			f.WaitForHTTPRoute("it attached to the Gateway", attachedTo("Gateway"))
		})
	}
}

// The WebApp controller creates a Service and loses the response, so the process does not know
// whether the Service exists. A route that refers to the Service must not report it as missing.
func TestUnknownServiceIsNotReportedMissing(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	shard := f.StartLaggingShard("")
	shard.Silence("services")
	shard.Update(func() { shard.LoseWrite, shard.ListsFail = "services/web", true })
	f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.Port = 80 })
	f.WaitForCondition("Ready", "False ReconcileError")

	f.CreateRoute("web", "", "web")

	f.WaitForRouteCondition("DependenciesReady", "False ReconcileError")
	f.ReportAsGateway(e2e.Accepted, "", "")
	shard.CatchUp()
	f.WaitForRouteCondition("Ready", "False ReconcileError")
	shard.Update(func() { shard.ListsFail = false })
	f.WaitForRouteCondition("Ready", "True Accepted") // by a retry: the watch delivers no event
}
