package applicationroute

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestRouteSaysWhatTheGatewaySays(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateRoute("web", "tls", "shop")
	f.CreateSecret("tls")
	const programmed, taken = "Accepted=True Programmed=True", "Accepted=False:Invalid Conflicted=True:HostnameConflict"
	// These cases are consecutive steps. Each step replaces the status that the previous step
	// caused.
	for _, c := range []struct{ httpRoute, listenerSet, listener, condition, reason, message string }{
		{
			httpRoute: e2e.Accepted, listenerSet: programmed, listener: programmed,
			condition: "Ready", reason: "Accepted", message: "the gateway has accepted the route",
		},
		{
			httpRoute: "Accepted=False:NotAllowedByListeners", listenerSet: programmed,
			condition: "Degraded", reason: "NotAllowedByListeners", message: "HTTPRoute: says NotAllowedByListeners",
		},
		{
			httpRoute: "Accepted=Unknown:Pending", listenerSet: programmed,
			condition: "Progressing", reason: "Pending", message: "HTTPRoute: says Pending",
		},
		{
			httpRoute: "Programmed=True", listenerSet: programmed,
			condition: "Progressing", reason: "WaitingForGateway",
			message: "Gateway gateways/public has not processed the latest HTTPRoute yet. " +
				"Check that its controller is running and supports HTTPRoutes.",
		},
		{
			httpRoute:   "Accepted=False:NoMatchingParent",
			listenerSet: "Accepted=True Programmed=False:ParentNotProgrammed",
			condition:   "Progressing",
			reason:      "ParentNotProgrammed",
			message:     "ListenerSet: says ParentNotProgrammed",
		},
		{
			httpRoute: e2e.Accepted, listenerSet: "Accepted=False:NotAllowed",
			condition: "Degraded", reason: "NotAllowed", message: "ListenerSet: says NotAllowed",
		},
		{
			httpRoute:   e2e.Accepted,
			listenerSet: programmed,
			listener:    taken,
			condition:   "Degraded",
			reason:      "HostnameConflict",
			message:     "listener exact.shop.example.com: says HostnameConflict",
		},
	} {
		f.ReportAsGateway(c.httpRoute, c.listenerSet, c.listener)
		poll.Eventually(t, "the message for "+c.reason, func() error {
			return e2e.Equal(f.WaitForRouteCondition(c.condition, "True "+c.reason), c.message)
		})
		for _, other := range []string{"Ready", "Progressing"} {
			if other != c.condition {
				f.WaitForRouteCondition(other, "False "+c.reason)
			}
		}
	}
	f.ReportAsGateway(e2e.Accepted, programmed, programmed)
	f.WaitForRouteCondition("Ready", "True Accepted")
	f.PatchRoute(`{"hostnames": ["other.example.com"]}`) // which the gateway has not seen yet
	f.WaitForRouteCondition("Ready", "False WaitingForGateway")
}

func TestServingRouteMovesOnlyToListenersThatAreProgrammed(t *testing.T) {
	t.Parallel()
	const programmed = "Accepted=True Programmed=True"
	for reason, listener := range map[string]string{
		"InvalidCertificateRef": "Accepted=True ResolvedRefs=False:InvalidCertificateRef Programmed=False:Invalid",
		"HostnameConflict":      "Accepted=False:Invalid Conflicted=True:HostnameConflict",
		"Pending":               "Accepted=True Programmed=False:Pending",
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.StartControllers()
			f.CreateService("shop", 80)
			f.CreateSecret("tls")
			f.CreateRoute("web", "", "shop")
			f.PatchRoute(`{"hostnames": ["shop.example.com", "www.example.com"]}`)
			f.WaitForHTTPRoute("two hostnames", func(r *gatewayv1.HTTPRoute) bool { return len(r.Spec.Hostnames) == 2 })
			f.PatchRoute(`{"tlsSecret": "tls"}`)

			f.ReportAsGateway(e2e.Accepted, programmed, listener)
			f.WaitForRouteCondition("Ready", "False "+reason)
			f.Settle()
			f.WaitForHTTPRoute("it still attached to the Gateway", attachedTo("Gateway"))

			f.ReportAsGateway(e2e.Accepted, programmed, programmed)
			f.WaitForHTTPRoute("it attached to the ListenerSet", attachedTo("ListenerSet"))
		})
	}
}

func attachedTo(kind gatewayv1.Kind) func(*gatewayv1.HTTPRoute) bool {
	return func(r *gatewayv1.HTTPRoute) bool { return *r.Spec.ParentRefs[0].Kind == kind }
}

func TestBackendWithoutWeightNeedsNoService(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop", "deleted")
	f.WaitForRouteCondition("Ready", "False ServiceMissing")

	f.PatchRoute(`{"backends": [{"service": "shop", "port": 80}, {"service": "deleted", "port": 80, "weight": 0}]}`)

	f.WaitForRouteCondition("Ready", "False WaitingForGateway")
	f.ReportAsGateway(e2e.Accepted, "", "")
	f.WaitForRouteCondition("Ready", "True Accepted")
}

func TestRouteDependencies(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("b", 8080)
	f.CreateRoute("web", "tls", "a", "b")
	f.CreateRoute("same", "", "a")
	f.CreateRoute("other", "", "c")
	poll.Eventually(t, "the message to name all that is missing", func() error {
		const want = `Service "a" does not exist, Service "b" has no port 80, Secret "tls" does not exist. ` +
			"Create what is missing, or change the spec."
		return e2e.Equal(f.WaitForRouteCondition("DependenciesReady", "False ServiceMissing"), want)
	})
	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	f.WaitForRouteCondition("Degraded", "False AsExpected")
	for _, e := range f.Controllers.Routes.Queue.Entries() {
		if e.Last.ConsecutiveFailures > 0 {
			t.Errorf("got the queue entry %+v, want no failure for a missing dependency", e)
		}
	}
	expectHTTPRoutes := func(want int) {
		t.Helper()
		f.Settle()
		httpRoutes, err := f.GatewayAPI().HTTPRoutes(f.Namespace).List(t.Context(), metav1.ListOptions{})
		f.Must(err)
		f.Check("HTTPRoutes for one hostname", e2e.Equal(len(httpRoutes.Items), want))
	}
	expectHTTPRoutes(2) // the third waits for its Secret

	f.RestartControllers() // so that no event from the creation of a child causes a reconcile
	seen := 0
	expectReconciles := func(want ...string) {
		t.Helper()
		reconciled := func() error {
			got := sets.New[string]()
			for _, o := range f.Controllers.Routes.Queue.Recent()[seen:] {
				got.Insert(o.Key.Name)
			}
			return e2e.Equal(e2e.ToJSON(sets.List(got)), e2e.ToJSON(want))
		}
		poll.Eventually(t, "the reconciled routes", reconciled)
		f.WaitUntilIdle()
		f.Check("the reconciled routes", reconciled())
		seen = len(f.Controllers.Routes.Queue.Recent())
	}
	expectReconciles("other", "same", "web")
	services, secrets := f.Services(), f.Kube.CoreV1().Secrets(f.Namespace)
	f.CreateService("a", 80)
	expectReconciles("same", "web")
	_, err := services.Patch(t.Context(), "b", types.MergePatchType, []byte(`{"spec":{"ports":[{"port":80}]}}`), metav1.PatchOptions{})
	f.Must(err)
	expectReconciles("web")
	f.WaitForRouteCondition("DependenciesReady", "False SecretMissing")
	const data = "c2VjcmV0"
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Name:        "tls",
			Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: data},
		},
		StringData: map[string]string{"tls.key": data},
	}
	_, err = secrets.Create(t.Context(), secret, metav1.CreateOptions{})
	f.Must(err)
	expectReconciles("web")
	f.WaitForRouteCondition("DependenciesReady", "True DependenciesFound")
	f.Must(services.Delete(t.Context(), "a", metav1.DeleteOptions{}))
	expectReconciles("same", "web")
	f.WaitForRouteCondition("DependenciesReady", "False ServiceMissing")
	f.CreateService("a", 80)
	expectReconciles("same", "web")
	f.WaitForRouteCondition("DependenciesReady", "True DependenciesFound")

	cached := fmt.Sprint(f.RouteInformer("secrets").GetStore().List()...)
	if !strings.Contains(cached, "tls") || strings.Contains(cached, data) {
		t.Errorf("got %s in the cache, want the Secret tls without its data", cached)
	}
	expectHTTPRoutes(3)
	f.StopControllers()
	f.Must(secrets.Delete(t.Context(), "tls", metav1.DeleteOptions{}))
	f.RouteOptions.TLSSecrets = false
	f.StartControllers()
	f.ExpectWrites() // Secrets are not watched
}

func TestRouteWithoutGateway(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.RouteOptions.DefaultGateway = cache.ObjectName{}
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop")
	f.WaitForRouteCondition("Degraded", "True NoGateway")
	f.WaitForRouteCondition("Ready", "False NoGateway")
	f.ExpectWrites("PUT applicationroutes/web/status 200")
	f.PatchRoute(`{"gateway": {"name": "public", "namespace": "gateways"}}`)
	f.WaitForRouteCondition("Degraded", "False AsExpected")
	f.WaitForHTTPRoute("of that Gateway", func(r *gatewayv1.HTTPRoute) bool { return *r.Spec.ParentRefs[0].Namespace == "gateways" })
}

func TestRouteChildrenOfOthers(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	httpRoutes := f.GatewayAPI().HTTPRoutes(f.Namespace)
	foreign := &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
	foreign, err := httpRoutes.Create(t.Context(), foreign, metav1.CreateOptions{})
	f.Must(err)
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop")
	f.Check("the message", e2e.Contains(f.WaitForRouteCondition("Degraded", "True AlreadyExists"), "controlled by nobody"))
	f.WaitForHTTPRoute("untouched", func(r *gatewayv1.HTTPRoute) bool { return r.ResourceVersion == foreign.ResourceVersion })
	f.Must(httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForRouteCondition("Degraded", "False AsExpected")

	f.Settle()
	drift := []byte(`{"metadata":{"labels":{"team":"shop"}},"spec":{"hostnames":["evil.example.com"]}}`)
	_, err = httpRoutes.Patch(t.Context(), "web", types.MergePatchType, drift, metav1.PatchOptions{FieldManager: "other"})
	f.Must(err)
	f.WaitForHTTPRoute("ours, with what another manager has added", func(r *gatewayv1.HTTPRoute) bool {
		return r.Spec.Hostnames[0] == "shop.example.com" && r.Labels["team"] == "shop"
	})
	f.ExpectWrites("PATCH httproutes/web 200")
	f.WaitForRevertEvent("ApplicationRoute", `.spec.hostnames, changed by field manager "other"`)
	f.Must(httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForHTTPRoute("recreated", e2e.Exists)
}

func TestRouteUndecodable(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop")
	f.WaitForRouteCondition("Progressing", "True WaitingForGateway")
	f.Settle()
	untyped := f.UntypedRoutes()
	patch := []byte(`{"spec":{"timeout":"1","hostnames":["new.example.com"]}}`)
	_, err := untyped.Patch(t.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{})
	f.Must(err)
	poll.Eventually(t, "the status to name the field", func() error {
		route, err := untyped.Get(t.Context(), "web", metav1.GetOptions{})
		f.Must(err)
		return e2e.Contains(fmt.Sprint(route.Object["status"]), `/spec/timeout is "1": time: missing unit`)
	})
	f.ExpectOneStatusPatch("applicationroutes/web")
	f.PatchRoute(`{"timeout":"1s"}`)
	f.WaitForRouteCondition("Progressing", "True WaitingForGateway")
	f.WaitForHTTPRoute("new", func(r *gatewayv1.HTTPRoute) bool { return r.Spec.Hostnames[0] == "new.example.com" })
}

// The CRDs of the Gateway API are installed and removed twice while the controllers run.
func TestRouteWithoutGatewayAPI(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{})
	e2e.InstallCRDs(t, control)
	crdResource := schema.GroupVersionResource{
		Group:    "apiextensions.k8s.io",
		Version:  "v1",
		Resource: "customresourcedefinitions",
	}
	crds := dynamic.NewForConfigOrDie(control.Config()).Resource(crdResource)
	uninstall := func() {
		t.Helper()
		for _, name := range []string{"httproutes.gateway.networking.k8s.io", "listenersets.gateway.networking.k8s.io"} {
			if err := crds.Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			poll.Eventually(t, name+" to be gone", func() error { return e2e.NotFound(crds.Get(t.Context(), name, metav1.GetOptions{})) })
		}
	}
	reinstall := func() {
		t.Helper()
		for _, file := range e2e.GatewayCRDs(t) {
			if err := control.ApplyFile(t.Context(), file); err != nil {
				t.Fatal(err)
			}
		}
	}
	uninstall()
	f := e2e.NewFixture(t, control)
	f.StartControllers()
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop")
	f.CreateApp()
	for range 2 {
		const want = "the CRD httproutes.gateway.networking.k8s.io is not installed. Install or upgrade the Gateway API."
		poll.Eventually(t, "the message", func() error {
			return e2e.Equal(f.WaitForRouteCondition("Ready", "False GatewayAPIMissing"), want)
		})
		f.WaitForCondition("Ready", "False RollingOut")
		f.RollOut()
		f.WaitForCondition("Ready", "True Available")
		reinstall()
		f.WaitForRouteCondition("Progressing", "True WaitingForGateway")
		f.WaitForHTTPRoute("there", e2e.Exists)
		uninstall()
		// Edit the route to enqueue it. The watch does not always deliver the HTTPRoute's deletion
		// before the CRD is removed, so there may be no other event.
		f.PatchRoute(`{"hostnames": ["new.example.com"]}`)
		f.PatchApp(`{"image": "web:2"}`)
	}
}
