package smoke

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestRouteIsRendered(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateService("canary", 8080)
	f.CreateSecret("tls")
	route := &unstructured.Unstructured{}
	f.Must(yaml.Unmarshal([]byte(`
apiVersion: networking.tejo.dev/v1alpha1
kind: ApplicationRoute
metadata:
  name: web
spec:
  hostnames:
  - shop.example.com
  - '*.shop.example.com'
  backends:
  - service: shop
    port: 80
    weight: 90
  - service: canary
    port: 8080
    weight: 10
  tlsSecret: tls
  timeout: 1500ms
`), route))
	_, err := f.UntypedRoutes().Create(t.Context(), route, metav1.CreateOptions{})
	f.Must(err)
	f.WaitForRouteCondition("Progressing", "True WaitingForGateway")
	f.ExpectWrites("PATCH listenersets/web 201", "PATCH httproutes/web 201", "PUT applicationroutes/web/status 200")
	f.ReportAsGateway(e2e.Accepted, "Accepted=True Programmed=True", "Accepted=True Conflicted=False")
	f.WaitForRouteCondition("Ready", "True Accepted")
	expectSpec := func(o any, want string) {
		t.Helper()
		got, err := yaml.Marshal(o)
		f.Must(err)
		if diff := cmp.Diff(want[1:], string(got)); diff != "" {
			t.Errorf("%T (-want +got):\n%s", o, diff)
		}
	}
	httpRoute := f.WaitForHTTPRoute("there", e2e.Exists)
	expectSpec(httpRoute.Spec, `
hostnames:
- shop.example.com
- '*.shop.example.com'
parentRefs:
- group: gateway.networking.k8s.io
  kind: ListenerSet
  name: web
  namespace: `+f.Namespace+`
rules:
- backendRefs:
  - group: ""
    kind: Service
    name: shop
    port: 80
    weight: 90
  - group: ""
    kind: Service
    name: canary
    port: 8080
    weight: 10
  matches:
  - path:
      type: PathPrefix
      value: /
  timeouts:
    request: 1s500ms
`)
	listenerSet, err := f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	expectSpec(listenerSet.Spec, `
listeners:
- allowedRoutes:
    namespaces:
      from: Same
  hostname: shop.example.com
  name: exact.shop.example.com
  port: 443
  protocol: HTTPS
  tls:
    certificateRefs:
    - group: ""
      kind: Secret
      name: tls
    mode: Terminate
- allowedRoutes:
    namespaces:
      from: Same
  hostname: '*.shop.example.com'
  name: wildcard.shop.example.com
  port: 443
  protocol: HTTPS
  tls:
    certificateRefs:
    - group: ""
      kind: Secret
      name: tls
    mode: Terminate
parentRef:
  group: gateway.networking.k8s.io
  kind: Gateway
  name: public
  namespace: gateways
`)

	f.DiscardWrites()
	f.RestartControllers()
	f.ExpectWrites()
	f.Check("reads after a restart", e2e.Equal(f.Requests.TakeReads(), 0))

	// Without the Secret the HTTPRoute moves to the Gateway before the ListenerSet is deleted.
	f.PatchRoute(`{"tlsSecret": null, "gateway": {"name": "own"}}`)
	f.WaitForHTTPRoute("of the Gateway in its own namespace", func(r *gatewayv1.HTTPRoute) bool {
		p := r.Spec.ParentRefs[0]
		return *p.Kind == "Gateway" && string(*p.Namespace) == f.Namespace && p.Name == "own"
	})
	want := []string{"PATCH httproutes/web 200", "DELETE listenersets/web 200", "PUT applicationroutes/web/status 200"}
	if got := f.Settle(); len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf("got the writes %q, want them to start with %q", got, want)
	}
	// With a Secret, the HTTPRoute stays on the Gateway until the gateway has accepted the
	// ListenerSet.
	f.PatchRoute(`{"tlsSecret": "tls", "gateway": null}`)
	f.WaitForRouteCondition("Progressing", "True WaitingForGateway")
	f.ExpectWrites("PATCH listenersets/web 201", "PUT applicationroutes/web/status 200")
}
