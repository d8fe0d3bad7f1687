package applicationroute

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// A listener takes its hostname from the wildcard listeners of its Gateway, even if it has no certificate.
func TestListenerSetWaitsForItsSecret(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateService("next", 80)
	f.CreateRoute("web", "", "shop")
	f.ReportAsGateway(e2e.Accepted, "", "")
	f.WaitForRouteCondition("Ready", "True Accepted")
	listenerSets := f.GatewayAPI().ListenerSets(f.Namespace)
	serves := func(parent gatewayv1.Kind, backend gatewayv1.ObjectName) func(*gatewayv1.HTTPRoute) bool {
		return func(r *gatewayv1.HTTPRoute) bool {
			return attachedTo(parent)(r) && r.Spec.Hostnames[0] == "shop.example.com" && r.Spec.Rules[0].BackendRefs[0].Name == backend
		}
	}

	f.PatchRoute(`{"tlsSecret": "tls", "backends": [{"service": "next", "port": 80}]}`)
	f.WaitForRouteCondition("Ready", "False SecretMissing")
	f.Check("the ListenerSet", e2e.NotFound(listenerSets.Get(t.Context(), "web", metav1.GetOptions{})))
	f.WaitForHTTPRoute("it on the Gateway, with the new backend", serves("Gateway", "next"))

	f.CreateSecret("tls")
	f.ReportAsGateway(e2e.Accepted, e2e.Accepted, e2e.Accepted)
	f.WaitForHTTPRoute("it on the ListenerSet", serves("ListenerSet", "next"))
	before, err := listenerSets.Get(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)

	// The listener keeps the certificate that works, and the HTTPRoute is still updated and repaired.
	f.PatchRoute(`{"tlsSecret": "renewed", "backends": [{"service": "shop", "port": 80}]}`)
	f.WaitForRouteCondition("Ready", "False SecretMissing")
	f.WaitForHTTPRoute("it on the ListenerSet, with the new backend", serves("ListenerSet", "shop"))
	f.Must(f.GatewayAPI().HTTPRoutes(f.Namespace).Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForHTTPRoute("it recreated", serves("ListenerSet", "shop"))
	after, err := listenerSets.Get(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	f.Check("the ListenerSet's resourceVersion", e2e.Equal(after.ResourceVersion, before.ResourceVersion))

	f.CreateSecret("renewed")
	f.WaitForRouteCondition("Ready", "False WaitingForGateway")
	after, err = listenerSets.Get(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	f.Check("the certificate", e2e.Equal(after.Spec.Listeners[0].TLS.CertificateRefs[0].Name, "renewed"))
}

// The HTTPRoute would attach to any ListenerSet with the route's name.
func TestNewRouteHasNoChildrenWithoutItsSecret(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("shop", 80)

	f.CreateRoute("web", "tls", "shop")

	f.WaitForRouteCondition("Ready", "False SecretMissing")
	f.ExpectWrites("PUT applicationroutes/web/status 200")
}
