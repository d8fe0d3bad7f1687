package system

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// The child's watch is silent, so after the second edit the cached child matches the spec and the real one does not.
func TestLostResponseCausesNoFalseReady(t *testing.T) {
	t.Parallel()
	for _, listsFail := range []bool{false, true} {
		t.Run(fmt.Sprint("lists fail: ", listsFail), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, sharedCluster(t))
			shard := f.startLaggingShard("")
			f.createApp()
			f.rollOut()
			f.waitForCondition("Ready", "True Available")
			shard.silence("deployments")
			shard.update(func() { shard.loseWrite, shard.listsFail = "deployments/web", listsFail })

			f.patchApp(`{"image": "web:2"}`)
			f.waitForDeployment("the image web:2", hasImage("web:2"))
			f.patchApp(`{"image": "web:1"}`)

			if listsFail {
				f.waitForCondition("Ready", "False ReconcileError")
				f.check("status.readyReplicas while the Deployment is unknown", equal(f.getApp().Status.ReadyReplicas, 2))
				shard.update(func() { shard.listsFail = false })
			}
			f.waitForCondition("Ready", "False RollingOut")
			f.waitForDeployment("the image web:1", hasImage("web:1"))
		})
	}
}

func TestLostResponseKeepsTheListenerSetUnderItsHTTPRoute(t *testing.T) {
	t.Parallel()
	for _, listsFail := range []bool{false, true} {
		t.Run(fmt.Sprint("lists fail: ", listsFail), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, sharedCluster(t))
			f.createService("shop", 80)
			f.createSecret("tls")
			shard := f.startLaggingShard("")
			f.createRoute("web", "", "shop")
			f.reportAsGateway(accepted, "", "")
			f.waitForRouteCondition("Ready", "True Accepted")
			f.patchRoute(`{"tlsSecret": "tls"}`)
			f.waitForRouteCondition("Ready", "False WaitingForGateway")
			shard.silence("httproutes")
			shard.update(func() { shard.loseWrite, shard.listsFail = "httproutes/web", listsFail })

			f.reportAsGateway(accepted, "Accepted=True", "")
			f.waitForHTTPRoute("it attached to the ListenerSet", attachedTo("ListenerSet"))
			f.patchRoute(`{"tlsSecret": null}`)

			if listsFail {
				f.waitForRouteCondition("Ready", "False ReconcileError")
				shard.expectWritesTo("listenersets/web")
				shard.update(func() { shard.listsFail = false })
			}
			f.waitForRouteCondition("Ready", "False WaitingForGateway")
			f.check("the ListenerSet", notFound(f.gatewayAPI().ListenerSets(f.ns).Get(t.Context(), "web", metav1.GetOptions{})))
			f.waitForHTTPRoute("it attached to the Gateway", attachedTo("Gateway"))
		})
	}
}

// The WebApp controller loses the response for a Service that a route of the same process refers to.
func TestUnknownServiceIsNotReportedMissing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	shard := f.startLaggingShard("")
	shard.silence("services")
	shard.update(func() { shard.loseWrite, shard.listsFail = "services/web", true })
	f.createApp(func(s *v1alpha1.WebAppSpec) { s.Port = 80 })
	f.waitForCondition("Ready", "False ReconcileError")

	f.createRoute("web", "", "web")

	f.waitForRouteCondition("DependenciesReady", "False ReconcileError")
	f.reportAsGateway(accepted, "", "")
	shard.catchUp()
	f.waitForRouteCondition("Ready", "False ReconcileError")
	shard.update(func() { shard.listsFail = false })
	f.waitForRouteCondition("Ready", "True Accepted") // by a retry: the watch delivers no event
}
