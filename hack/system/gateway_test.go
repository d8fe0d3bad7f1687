package system

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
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
	patch, _ := json.Marshal(map[string]any{"status": gatewayv1.GatewayStatus{Conditions: said(1, "Programmed=True")}})
	gateways := (&world{control: control}).gatewayAPI().Gateways("gateways")
	if _, err := gateways.Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		t.Fatal(err)
	}
}

// newNamespacedInstall returns team-a of a control plane of its own with manifests/namespaced. No controller runs yet.
func newNamespacedInstall(t *testing.T) *world {
	t.Parallel()
	control := controlplane.ForTest(t, plane.Config)
	installCRDs(t, control)
	w := &world{T: t, control: control, ns: "team-a", kube: kubernetes.NewForConfigOrDie(control.Config()),
		apps: versioned.NewForConfigOrDie(control.Config()).PlatformV1alpha1().WebApps("team-a")}
	w.install("manifests/namespaced", "")
	return w
}

// routeIs waits for the Ready condition, unless that is "", and checks what kstatus makes of the route.
func (w *world) routeIs(ready string, want kstatus.Status) {
	w.Helper()
	if ready != "" {
		w.routeCondition("Ready", ready)
	}
	route, err := dynamic.NewForConfigOrDie(w.control.Config()).Resource(applicationroute.Resource).Namespace(w.ns).
		Get(w.Context(), "web", metav1.GetOptions{})
	w.must(err)
	got, err := kstatus.Compute(route)
	w.must(err)
	if got.Status != want {
		w.Errorf("%s: kstatus says %s (%s), want %s", ready, got.Status, got.Message, want)
	}
}

// The binary has the permissions of the namespaced installation, and the Gateway is outside of its namespaces.
func TestRouteStatusFollowsTheGateway(t *testing.T) {
	w := newNamespacedInstall(t)
	w.createRoute("web", "", "shop")
	w.eventually("the schema of the manifests to be served", func() string {
		route, err := w.applicationRoutes().Get(t.Context(), "web", metav1.GetOptions{})
		w.must(err)
		return strings.TrimPrefix(fmt.Sprint(route.Status.ObservedGeneration), "-1")
	})
	w.routeIs("", kstatus.InProgressStatus)
	w.runInstalled("steadwatch")
	w.routeIs("False ServiceMissing", kstatus.InProgressStatus)
	w.createService("shop", 80)
	w.routeIs("False WaitingForGateway", kstatus.InProgressStatus)
	w.gatewaySays("Accepted=False:NotAllowedByListeners", "", "")
	w.routeIs("False NotAllowedByListeners", kstatus.FailedStatus)
	w.gatewaySays(accepted, "", "")
	w.routeIs("True Accepted", kstatus.CurrentStatus)

	w.must(w.gatewayAPI().Gateways("gateways").Delete(t.Context(), "public", metav1.DeleteOptions{}))
	w.routeIs("False GatewayMissing", kstatus.InProgressStatus)
	createGateway(t, w.control, "public")
	w.routeIs("True Accepted", kstatus.CurrentStatus)

	w.patchRoute(`{"timeout": "1s"}`)
	w.routeIs("False WaitingForGateway", kstatus.InProgressStatus)
	_, err := w.gatewayAPI().GatewayClasses().Patch(t.Context(), "public", types.MergePatchType,
		[]byte(`{"status": {"supportedFeatures": [{"name": "HTTPRoute"}]}}`), metav1.PatchOptions{}, "status")
	w.must(err)
	w.routeIs("False TimeoutUnsupported", kstatus.FailedStatus)

	w.createService("next", 80)
	w.patchRoute(`{"timeout": null, "tlsSecret": "tls", "backends": [{"service": "next", "port": 80}]}`)
	w.routeIs("False ListenerSetUnsupported", kstatus.FailedStatus)
	w.httpRoute("on the Gateway, with the new backend", func(r *gatewayv1.HTTPRoute) bool {
		return *r.Spec.ParentRefs[0].Kind == "Gateway" && r.Spec.Rules[0].BackendRefs[0].Name == "next"
	})
	w.must(w.gatewayAPI().GatewayClasses().Delete(t.Context(), "public", metav1.DeleteOptions{}))
	w.routeIs("False GatewayClassMissing", kstatus.InProgressStatus)
}

func TestRouteMovesToAnotherShard(t *testing.T) {
	w := newWorld(t)
	w.stop()
	p := w.run(w.control.KubeconfigFile())
	explanation := "http://" + p.debug + "/debug/explain?kind=applicationroute&key=" + w.ns + "/web"
	move := func(shard, spec string) {
		patch := fmt.Appendf(nil, `{"metadata": {"labels": {%q: %s}}, "spec": %s}`, informer.ShardLabel, shard, spec)
		_, err := w.applicationRoutes().Patch(t.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{})
		w.must(err)
	}
	w.createService("shop", 80)
	w.createRoute("web", "", "shop")
	w.gatewaySays(accepted, "", "")
	w.routeCondition("Ready", "True Accepted")

	move(`"blue"`, `{"tlsSecret": "tls"}`)
	w.responds(explanation, `blocked: it belongs to shard "blue", which is not running`)
	w.run(w.control.KubeconfigFile(), "--shard=blue")
	w.responds(explanation, `unknown: it belongs to shard "blue", whose leader is `)
	w.routeCondition("Ready", "False WaitingForGateway")
	w.httpRoute("in the new shard, with an unchanged spec", func(r *gatewayv1.HTTPRoute) bool {
		return r.Labels[informer.ShardLabel] == "blue" && r.Generation == 1
	})

	move("null", `{"tlsSecret": null}`)
	w.routeCondition("Ready", "True Accepted")
	eventually(t, "the other shard's ListenerSet to be pruned", func() bool {
		sets, err := w.gatewayAPI().ListenerSets(w.ns).List(t.Context(), metav1.ListOptions{})
		return err == nil && len(sets.Items) == 0
	})
}

// responds waits until the response from url contains want, and returns it.
func (w *world) responds(url, want string) (body string) {
	w.Helper()
	w.eventually(want, func() string {
		if body = get(url); !strings.Contains(body, want) {
			return "got " + body
		}
		return ""
	})
	return body
}

func TestRouteCachesLittleOfForeignObjects(t *testing.T) {
	w := newWorld(t)
	huge := metav1.ObjectMeta{Name: "huge", Labels: map[string]string{"app.kubernetes.io/managed-by": "steadwatch"},
		Annotations: map[string]string{"a": strings.Repeat("x", 200_000)}}
	for n := range 1000 {
		huge.Labels[fmt.Sprint("label-", n)] = "x"
	}
	created := func(_ any, err error) { w.must(err) }
	ctx, o := t.Context(), metav1.CreateOptions{}
	created(w.kube.CoreV1().Secrets(w.ns).Create(ctx, &corev1.Secret{ObjectMeta: huge}, o))
	created(w.kube.CoreV1().Services(w.ns).Create(ctx, &corev1.Service{ObjectMeta: huge,
		Spec: corev1.ServiceSpec{Selector: huge.Labels, Ports: []corev1.ServicePort{{Port: 80}}}}, o))
	created(w.gatewayAPI().HTTPRoutes(w.ns).Create(ctx, &gatewayv1.HTTPRoute{ObjectMeta: huge,
		Spec: gatewayv1.HTTPRouteSpec{Rules: make([]gatewayv1.HTTPRouteRule, 16)}}, o))
	created(w.gatewayAPI().ListenerSets(w.ns).Create(ctx, &gatewayv1.ListenerSet{ObjectMeta: huge, Spec: gatewayv1.ListenerSetSpec{
		ParentRef: gatewayv1.ParentGatewayReference{Name: "x"}, Listeners: []gatewayv1.ListenerEntry{{Name: "x", Port: 80, Protocol: "HTTP"}}}}, o))
	created(w.gatewayAPI().Gateways(w.ns).Create(ctx, &gatewayv1.Gateway{ObjectMeta: huge, Spec: gatewayv1.GatewaySpec{
		GatewayClassName: "x", Listeners: []gatewayv1.Listener{{Name: "x", Port: 80, Protocol: "HTTP"}}}}, o))

	var cached []any
	eventually(t, "all five to be cached", func() bool {
		cached = nil
		for _, i := range w.shown[1].Informers {
			if o, found, _ := i.GetStore().GetByKey(w.ns + "/huge"); found {
				cached = append(cached, o)
			}
		}
		return len(cached) == 5
	})
	for _, o := range cached {
		if data, _ := json.Marshal(o); len(data) > 700 {
			t.Errorf("%T takes %d bytes", o, len(data))
		}
	}
}
