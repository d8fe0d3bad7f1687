package applicationroute

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestReleasedListenerSetSurvivesALaggingWatch(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateSecret("tls")
	f.CreateRoute("web", "tls", "shop")
	shard := f.StartLaggingShard("")
	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	shard.Silence("listenersets")

	release := []byte(`{"metadata": {"ownerReferences": null}}`)
	_, err := f.GatewayAPI().ListenerSets(f.Namespace).Patch(t.Context(), "web", types.MergePatchType, release, metav1.PatchOptions{})
	f.Must(err)
	f.PatchRoute(`{"tlsSecret": null}`)
	shard.CatchUp()

	shard.ExpectWritesTo("listenersets/web")
}

func TestLongestHostnamesGetListeners(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	domain := strings.Repeat(strings.Repeat("a", 60)+".", 4) + "com" // 247 characters
	f.CreateSecret("tls")
	f.CreateRoute("web", "tls", "shop")
	f.PatchRoute(e2e.ToJSON(map[string]any{"hostnames": []string{domain, "first." + domain, "other." + domain, "*.any." + domain}}))

	f.StartControllers()

	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	set, err := f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	f.Check("the number of listeners", e2e.Equal(len(set.Spec.Listeners), 4))
	f.Check("the longest name without a hash", e2e.Equal(string(set.Spec.Listeners[0].Name), "exact."+domain))
}

func TestRouteNeverAttachesToAnUnrelatedListenerSet(t *testing.T) {
	t.Parallel()
	for wantReason, applyErr := range map[string]error{"AlreadyExists": nil, "ReconcileError": errors.New("unavailable")} {
		t.Run(wantReason, func(t *testing.T) {
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.Must(f.ControlPlane.Apply(t.Context(), []byte(`
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: web, namespace: `+f.Namespace+`}
spec:
  parentRef: {name: public, namespace: gateways}
  listeners: [{name: http, hostname: admin.example.com, port: 80, protocol: HTTP}]`)))
			f.StartControllers()
			f.CreateService("shop", 80)
			f.CreateSecret("any")
			f.CreateRoute("web", "", "shop")
			before := f.WaitForHTTPRoute("any", e2e.Exists[*gatewayv1.HTTPRoute])
			f.SetFault(func(r *http.Request) error {
				if strings.HasSuffix(r.URL.Path, "listenersets/web") {
					return applyErr
				}
				return nil
			})

			f.PatchRoute(`{"hostnames": ["admin.example.com"], "tlsSecret": "any"}`)

			f.WaitForRouteCondition("Ready", "False "+wantReason)
			after := f.WaitForHTTPRoute("any", e2e.Exists[*gatewayv1.HTTPRoute])
			f.Check("the HTTPRoute", e2e.Equal(e2e.ToJSON(after.Spec), e2e.ToJSON(before.Spec)))
		})
	}
}
