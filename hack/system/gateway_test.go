package system

import (
	"fmt"
	"strings"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned/typed/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// createGateway creates a programmed Gateway in the namespace gateways, and a GatewayClass of the same name.
func createGateway(t testing.TB, control *controlplane.ControlPlane, name string) {
	t.Helper()
	err := control.Apply(t.Context(), fmt.Appendf(nil, `
{apiVersion: v1, kind: Namespace, metadata: {name: gateways}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: %s}, spec: {controllerName: example.com/gateway}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: %[1]s, namespace: gateways},
 spec: {gatewayClassName: %[1]s, listeners: [{name: http, port: 80, protocol: HTTP}]}}`, name))
	if err != nil {
		t.Fatal(err)
	}
	patch := []byte(toJSON(map[string]any{"status": gatewayv1.GatewayStatus{Conditions: parseConditions(1, "Programmed=True")}}))
	gateways := gatewayclient.NewForConfigOrDie(control.Config()).Gateways("gateways")
	if _, err := gateways.Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		t.Fatal(err)
	}
}

// newNamespacedInstall returns team-a of a control plane of its own with manifests/namespaced. No controller runs yet.
func newNamespacedInstall(t *testing.T) *fixture {
	t.Helper()
	control := controlplane.ForTest(t, plane.Config)
	installCRDs(t, control)
	f := newFixture(t, control)
	f.useNamespace("team-a")
	f.install("manifests/namespaced", "")
	return f
}

// expectRouteStatus waits for the Ready condition, unless that is "", and checks what kstatus makes of the route.
func (f *fixture) expectRouteStatus(ready string, want kstatus.Status) {
	f.Helper()
	if ready != "" {
		f.waitForRouteCondition("Ready", ready)
	}
	route, err := f.untypedRoutes().Get(f.Context(), "web", metav1.GetOptions{})
	f.must(err)
	got, err := kstatus.Compute(route)
	f.must(err)
	if got.Status != want {
		f.Errorf("%s: kstatus says %s (%s), want %s", ready, got.Status, got.Message, want)
	}
}

// The binary has the permissions of the namespaced installation, and the Gateway is outside of its namespaces.
func TestRouteStatusFollowsTheGateway(t *testing.T) {
	t.Parallel()
	f := newNamespacedInstall(t)
	f.createRoute("web", "", "shop")
	poll.Eventually(t, "the default observedGeneration of the manifests' schema", func() error {
		route, err := f.applicationRoutes().Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		return equal(route.Status.ObservedGeneration, -1)
	})
	f.expectRouteStatus("", kstatus.InProgressStatus)
	f.runInstalled("steadwatch")
	f.expectRouteStatus("False ServiceMissing", kstatus.InProgressStatus)
	f.createService("shop", 80)
	f.expectRouteStatus("False WaitingForGateway", kstatus.InProgressStatus)
	f.reportAsGateway("Accepted=False:NotAllowedByListeners", "", "")
	f.expectRouteStatus("False NotAllowedByListeners", kstatus.FailedStatus)
	f.reportAsGateway(accepted, "", "")
	f.expectRouteStatus("True Accepted", kstatus.CurrentStatus)

	f.must(f.gatewayAPI().Gateways("gateways").Delete(t.Context(), "public", metav1.DeleteOptions{}))
	f.expectRouteStatus("False GatewayMissing", kstatus.InProgressStatus)
	createGateway(t, f.control, "public")
	f.expectRouteStatus("True Accepted", kstatus.CurrentStatus)

	f.patchRoute(`{"timeout": "1s"}`)
	f.expectRouteStatus("False WaitingForGateway", kstatus.InProgressStatus)
	_, err := f.gatewayAPI().GatewayClasses().Patch(t.Context(), "public", types.MergePatchType,
		[]byte(`{"status": {"supportedFeatures": [{"name": "HTTPRoute"}]}}`), metav1.PatchOptions{}, "status")
	f.must(err)
	f.expectRouteStatus("False TimeoutUnsupported", kstatus.FailedStatus)

	f.createService("next", 80)
	f.patchRoute(`{"timeout": null, "tlsSecret": "tls", "backends": [{"service": "next", "port": 80}]}`)
	f.expectRouteStatus("False ListenerSetUnsupported", kstatus.FailedStatus)
	f.waitForHTTPRoute("on the Gateway, with the new backend", func(r *gatewayv1.HTTPRoute) bool {
		return *r.Spec.ParentRefs[0].Kind == "Gateway" && r.Spec.Rules[0].BackendRefs[0].Name == "next"
	})
	f.must(f.gatewayAPI().GatewayClasses().Delete(t.Context(), "public", metav1.DeleteOptions{}))
	f.expectRouteStatus("False GatewayClassMissing", kstatus.InProgressStatus)
}

func TestRouteMovesToAnotherShard(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	p := f.runBinary(f.control.KubeconfigFile())
	explanation := "http://" + p.debug + "/debug/explain?kind=applicationroute&key=" + f.ns + "/web"
	move := func(shard, spec string) {
		_, err := f.applicationRoutes().Patch(t.Context(), "web", types.MergePatchType, shardMove(shard, spec), metav1.PatchOptions{})
		f.must(err)
	}
	f.createService("shop", 80)
	f.createRoute("web", "", "shop")
	f.reportAsGateway(accepted, "", "")
	f.waitForRouteCondition("Ready", "True Accepted")

	move("blue", `{"tlsSecret": "tls"}`)
	f.waitForResponse(explanation, `blocked: it belongs to shard "blue", which is not running`)
	f.runBinary(f.control.KubeconfigFile(), "--shard=blue")
	f.waitForResponse(explanation, `unknown: it belongs to shard "blue", whose leader is `)
	f.waitForRouteCondition("Ready", "False WaitingForGateway")
	f.waitForHTTPRoute("in the new shard, with an unchanged spec", func(r *gatewayv1.HTTPRoute) bool {
		return r.Labels[informer.ShardLabel] == "blue" && r.Generation == 1
	})

	move("", `{"tlsSecret": null}`)
	f.waitForRouteCondition("Ready", "True Accepted")
	poll.Eventually(t, "the other shard's ListenerSet to be pruned", func() error {
		return notFound(f.gatewayAPI().ListenerSets(f.ns).Get(t.Context(), "web", metav1.GetOptions{}))
	})
}

func TestRouteCachesLittleOfForeignObjects(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	huge := metav1.ObjectMeta{Name: "huge", Labels: map[string]string{"app.kubernetes.io/managed-by": "steadwatch"},
		Annotations: map[string]string{"a": strings.Repeat("x", 200_000)}}
	for n := range 1000 {
		huge.Labels[fmt.Sprint("label-", n)] = "x"
	}
	created := func(_ any, err error) { f.must(err) }
	ctx, o := t.Context(), metav1.CreateOptions{}
	created(f.kube.CoreV1().Secrets(f.ns).Create(ctx, &corev1.Secret{ObjectMeta: huge}, o))
	created(f.services().Create(ctx, &corev1.Service{ObjectMeta: huge,
		Spec: corev1.ServiceSpec{Selector: huge.Labels, Ports: []corev1.ServicePort{{Port: 80}}}}, o))
	created(f.gatewayAPI().HTTPRoutes(f.ns).Create(ctx, &gatewayv1.HTTPRoute{ObjectMeta: huge,
		Spec: gatewayv1.HTTPRouteSpec{Rules: make([]gatewayv1.HTTPRouteRule, 16)}}, o))
	listenerSet := gatewayv1.ListenerSetSpec{
		ParentRef: gatewayv1.ParentGatewayReference{Name: "x"},
		Listeners: []gatewayv1.ListenerEntry{{Name: "x", Port: 80, Protocol: "HTTP"}},
	}
	created(f.gatewayAPI().ListenerSets(f.ns).Create(ctx, &gatewayv1.ListenerSet{ObjectMeta: huge, Spec: listenerSet}, o))
	created(f.gatewayAPI().Gateways(f.ns).Create(ctx, &gatewayv1.Gateway{ObjectMeta: huge, Spec: gatewayv1.GatewaySpec{
		GatewayClassName: "x", Listeners: []gatewayv1.Listener{{Name: "x", Port: 80, Protocol: "HTTP"}}}}, o))

	var cached []any
	poll.Eventually(t, "all objects to be cached", func() error {
		cached = nil
		for _, i := range f.controllers.routes.Informers {
			if o, found, _ := i.GetStore().GetByKey(f.ns + "/huge"); found {
				cached = append(cached, o)
			}
		}
		return equal(len(cached), 5)
	})
	for _, o := range cached {
		if data := toJSON(o); len(data) > 700 {
			t.Errorf("the cached %T takes %d bytes, want at most 700", o, len(data))
		}
	}
}
