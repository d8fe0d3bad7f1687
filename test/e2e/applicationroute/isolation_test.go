package applicationroute

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// The CRD of these tests accepts everything, so only the controller keeps the route in its namespace.
func TestRouteRefersToNoServiceOrSecretOfAnotherNamespace(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.RouteOptions.TLSSecrets = false // no Secret can have this name
	f.SetFault(func(r *http.Request) error {
		if r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "/namespaces/"+f.Namespace+"/") {
			t.Errorf("got the request %s %s, want writes only in the route's namespace", r.Method, r.URL.Path)
		}
		return nil
	})
	f.Must(f.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, `
apiVersion: networking.tejo.dev/v1alpha1
kind: ApplicationRoute
metadata: {name: web, namespace: %s}
spec:
  hostnames: [shop.example.com]
  gateway: {namespace: gateways, name: public}
  tlsSecret: gateways/tls
  backends: [{service: gateways/shop, namespace: gateways, port: 80}]`, f.Namespace)))

	f.StartControllers()

	route := f.WaitForHTTPRoute("any", e2e.Exists[*gatewayv1.HTTPRoute])
	set, err := f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	f.Check("the namespace of the Service", e2e.Equal(route.Spec.Rules[0].BackendRefs[0].Namespace, nil))
	f.Check("the namespace of the Secret", e2e.Equal(set.Spec.Listeners[0].TLS.CertificateRefs[0].Namespace, nil))
}

func TestOnlyTheMetadataOfSecretsIsRequested(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	var requests atomic.Int32
	f.SetFault(func(r *http.Request) error {
		if !strings.Contains(r.URL.Path, "/secrets") {
			return nil
		}
		requests.Add(1)
		// The API server responds with the first media type that it supports.
		if preferred, _, _ := strings.Cut(r.Header.Get("Accept"), ","); !strings.Contains(preferred, "as=PartialObjectMetadata") {
			t.Errorf("got a request for %s as %q, want only the metadata", r.URL, preferred)
		}
		return nil
	})
	f.StartControllers()
	f.CreateService("shop", 80)

	f.CreateRoute("web", "tls", "shop")
	f.WaitForRouteCondition("DependenciesReady", "False SecretMissing")
	f.CreateSecret("tls")
	f.ApplyWebApp("web", "", "template: {spec: {containers: [{name: app, envFrom: [{secretRef: {name: tls}}]}]}}")
	f.WaitForCondition("Ready", "False RollingOut")
	f.WaitUntilIdle()

	if requests.Load() == 0 {
		t.Error("got no request for Secrets, want at least the informer's")
	}
}
