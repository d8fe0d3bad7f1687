package applicationroute

import (
	"fmt"
	"strings"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// expectRouteStatus checks the status that kstatus computes for the route. If ready is not empty,
// it first waits for that Ready condition.
func expectRouteStatus(f *e2e.Fixture, ready string, want kstatus.Status) {
	f.Helper()
	if ready != "" {
		f.WaitForRouteCondition("Ready", ready)
	}
	route, err := f.UntypedRoutes().Get(f.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	got, err := kstatus.Compute(route)
	f.Must(err)
	if got.Status != want {
		f.Errorf("%s: kstatus says %s (%s), want %s", ready, got.Status, got.Message, want)
	}
}

// The binary has the permissions of the namespaced installation, and the Gateway is outside of its namespaces.
func TestRouteStatusFollowsTheGateway(t *testing.T) {
	t.Parallel()
	f := e2e.NewNamespacedInstall(t)
	f.CreateRoute("web", "", "shop")
	poll.Eventually(t, "the default observedGeneration of the manifests' schema", func() error {
		route, err := f.ApplicationRoutes().Get(t.Context(), "web", metav1.GetOptions{})
		f.Must(err)
		return e2e.Equal(route.Status.ObservedGeneration, -1)
	})
	expectRouteStatus(f, "", kstatus.InProgressStatus)
	f.RunInstalled("steadwatch")
	expectRouteStatus(f, "False ServiceMissing", kstatus.InProgressStatus)
	f.CreateService("shop", 80)
	expectRouteStatus(f, "False WaitingForGateway", kstatus.InProgressStatus)
	f.ReportAsGateway("Accepted=False:NotAllowedByListeners", "", "")
	expectRouteStatus(f, "False NotAllowedByListeners", kstatus.FailedStatus)
	f.ReportAsGateway(e2e.Accepted, "", "")
	expectRouteStatus(f, "True Accepted", kstatus.CurrentStatus)

	f.Must(f.GatewayAPI().Gateways("gateways").Delete(t.Context(), "public", metav1.DeleteOptions{}))
	expectRouteStatus(f, "False GatewayMissing", kstatus.InProgressStatus)
	e2e.CreateGateway(t, f.ControlPlane, "public")
	expectRouteStatus(f, "True Accepted", kstatus.CurrentStatus)

	f.PatchRoute(`{"timeout": "1s"}`)
	expectRouteStatus(f, "False WaitingForGateway", kstatus.InProgressStatus)
	_, err := f.GatewayAPI().GatewayClasses().Patch(t.Context(), "public", types.MergePatchType,
		[]byte(`{"status": {"supportedFeatures": [{"name": "HTTPRoute"}]}}`), metav1.PatchOptions{}, "status")
	f.Must(err)
	expectRouteStatus(f, "False TimeoutUnsupported", kstatus.FailedStatus)

	f.CreateService("next", 80)
	f.PatchRoute(`{"timeout": null, "tlsSecret": "tls", "backends": [{"service": "next", "port": 80}]}`)
	expectRouteStatus(f, "False ListenerSetUnsupported", kstatus.FailedStatus)
	f.WaitForHTTPRoute("on the Gateway, with the new backend", func(r *gatewayv1.HTTPRoute) bool {
		return *r.Spec.ParentRefs[0].Kind == "Gateway" && r.Spec.Rules[0].BackendRefs[0].Name == "next"
	})
	f.Must(f.GatewayAPI().GatewayClasses().Delete(t.Context(), "public", metav1.DeleteOptions{}))
	expectRouteStatus(f, "False GatewayClassMissing", kstatus.InProgressStatus)
}

func TestRouteMovesToAnotherShard(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	p := f.RunBinary(f.ControlPlane.KubeconfigFile())
	explanation := "http://" + p.DebugAddress + "/debug/explain?kind=applicationroute&key=" + f.Namespace + "/web"
	move := func(shard, spec string) {
		_, err := f.ApplicationRoutes().Patch(t.Context(), "web", types.MergePatchType, e2e.ShardMove(shard, spec), metav1.PatchOptions{})
		f.Must(err)
	}
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop")
	f.ReportAsGateway(e2e.Accepted, "", "")
	f.WaitForRouteCondition("Ready", "True Accepted")

	move("blue", `{"tlsSecret": "tls"}`)
	f.WaitForResponse(explanation, `blocked: it belongs to shard "blue", which is not running`)
	f.RunBinary(f.ControlPlane.KubeconfigFile(), "--shard=blue")
	f.WaitForResponse(explanation, `unknown: it belongs to shard "blue", whose leader is `)
	f.WaitForRouteCondition("Ready", "False WaitingForGateway")
	f.WaitForHTTPRoute("in the new shard, with an unchanged spec", func(r *gatewayv1.HTTPRoute) bool {
		return r.Labels[apis.ShardLabel] == "blue" && r.Generation == 1
	})

	move("", `{"tlsSecret": null}`)
	f.WaitForRouteCondition("Ready", "True Accepted")
	poll.Eventually(t, "the other shard's ListenerSet to be pruned", func() error {
		return e2e.NotFound(f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{}))
	})
}

func TestRouteCachesLittleOfForeignObjects(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	huge := metav1.ObjectMeta{Name: "huge", Labels: map[string]string{"app.kubernetes.io/managed-by": "steadwatch"},
		Annotations: map[string]string{"a": strings.Repeat("x", 200_000)}}
	for n := range 1000 {
		huge.Labels[fmt.Sprint("label-", n)] = "x"
	}
	created := func(_ any, err error) { f.Must(err) }
	ctx, o := t.Context(), metav1.CreateOptions{}
	created(f.Kube.CoreV1().Secrets(f.Namespace).Create(ctx, &corev1.Secret{ObjectMeta: huge}, o))
	created(f.Services().Create(ctx, &corev1.Service{ObjectMeta: huge,
		Spec: corev1.ServiceSpec{Selector: huge.Labels, Ports: []corev1.ServicePort{{Port: 80}}}}, o))
	created(f.GatewayAPI().HTTPRoutes(f.Namespace).Create(ctx, &gatewayv1.HTTPRoute{ObjectMeta: huge,
		Spec: gatewayv1.HTTPRouteSpec{Rules: make([]gatewayv1.HTTPRouteRule, 16)}}, o))
	listenerSet := gatewayv1.ListenerSetSpec{
		ParentRef: gatewayv1.ParentGatewayReference{Name: "x"},
		Listeners: []gatewayv1.ListenerEntry{{Name: "x", Port: 80, Protocol: "HTTP"}},
	}
	created(f.GatewayAPI().ListenerSets(f.Namespace).Create(ctx, &gatewayv1.ListenerSet{ObjectMeta: huge, Spec: listenerSet}, o))
	created(f.GatewayAPI().Gateways(f.Namespace).Create(ctx, &gatewayv1.Gateway{ObjectMeta: huge, Spec: gatewayv1.GatewaySpec{
		GatewayClassName: "x", Listeners: []gatewayv1.Listener{{Name: "x", Port: 80, Protocol: "HTTP"}}}}, o))

	var cached []any
	poll.Eventually(t, "all objects to be cached", func() error {
		cached = nil
		for _, i := range f.Controllers.Routes.Informers {
			if o, found, _ := i.GetStore().GetByKey(f.Namespace + "/huge"); found {
				cached = append(cached, o)
			}
		}
		return e2e.Equal(len(cached), 5)
	})
	for _, o := range cached {
		if data := e2e.ToJSON(o); len(data) > 700 {
			t.Errorf("the cached %T takes %d bytes, want at most 700", o, len(data))
		}
	}
}
