package system

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayversioned "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned/typed/apis/v1"
	"sigs.k8s.io/yaml"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	networkingclient "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func (f *fixture) applicationRoutes() networkingclient.ApplicationRouteInterface {
	return versioned.NewForConfigOrDie(f.control.Config()).NetworkingV1alpha1().ApplicationRoutes(f.ns)
}

// untypedRoutes is a client that can read and write undecodable ApplicationRoutes.
func (f *fixture) untypedRoutes() dynamic.ResourceInterface {
	return dynamic.NewForConfigOrDie(f.control.Config()).Resource(applicationroute.Resource).Namespace(f.ns)
}

func (f *fixture) gatewayAPI() gatewayclient.GatewayV1Interface {
	return gatewayversioned.NewForConfigOrDie(f.control.Config()).GatewayV1()
}

// createRoute creates a route to port 80 of these Services. All routes have the same hostname: only a gateway would mind.
func (f *fixture) createRoute(name, tlsSecret string, services ...string) {
	f.Helper()
	route := &networking.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: networking.ApplicationRouteSpec{Hostnames: []string{"shop.example.com"}, TLSSecret: tlsSecret}}
	for _, s := range services {
		route.Spec.Backends = append(route.Spec.Backends, networking.Backend{Service: s, Port: 80})
	}
	_, err := f.applicationRoutes().Create(f.Context(), route, metav1.CreateOptions{})
	f.must(err)
}

func (f *fixture) patchRoute(spec string) {
	f.Helper()
	_, err := f.applicationRoutes().Patch(f.Context(), "web", types.MergePatchType, []byte(`{"spec":`+spec+`}`), metav1.PatchOptions{})
	f.must(err)
}

func (f *fixture) createService(name string, port int32) {
	f.Helper()
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: port}}},
	}
	_, err := f.services().Create(f.Context(), service, metav1.CreateOptions{})
	f.must(err)
	f.waitUntilCached("services", name)
}

func (f *fixture) createSecret(name string) {
	f.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}
	_, err := f.kube.CoreV1().Secrets(f.ns).Create(f.Context(), secret, metav1.CreateOptions{})
	f.must(err)
	f.waitUntilCached("secrets", name)
}

// routeInformer returns the informer that the ApplicationRoute controller has for a resource.
func (f *fixture) routeInformer(resource string) *informer.Informer {
	f.Helper()
	for _, i := range f.controllers.routes.Informers {
		if i.Resource().Resource == resource {
			return i
		}
	}
	f.Fatalf("got the informers %v, want one for %s", f.controllers.routes.Informers, resource)
	return nil
}

// waitUntilCached waits until the ApplicationRoute controller has an object, so that a route does not find it missing. It does
// nothing unless the controllers run in this process.
func (f *fixture) waitUntilCached(resource, name string) {
	f.Helper()
	if f.controllers == nil {
		return
	}
	store := f.routeInformer(resource).GetStore()
	poll.Eventually(f, resource+"/"+name+" to be cached", func() error {
		if keys := store.ListKeys(); !slices.Contains(keys, f.ns+"/"+name) {
			return fmt.Errorf("got %q, want it among them", keys)
		}
		return nil
	})
}

// waitForRouteCondition is waitForCondition for the ApplicationRoute.
func (f *fixture) waitForRouteCondition(conditionType, want string) (message string) {
	f.Helper()
	poll.Eventually(f, "the ApplicationRoute's condition "+conditionType, func() error {
		r, err := f.applicationRoutes().Get(f.Context(), "web", metav1.GetOptions{})
		f.must(err)
		message, err = matchCondition(r.Status.Conditions, conditionType, want, r.Status.ObservedGeneration, r.Generation)
		return err
	})
	return message
}

// waitForHTTPRoute waits until the HTTPRoute matches, which want puts in words.
func (f *fixture) waitForHTTPRoute(want string, matches func(*gatewayv1.HTTPRoute) bool) (route *gatewayv1.HTTPRoute) {
	f.Helper()
	poll.Eventually(f, "the HTTPRoute", func() (err error) {
		if route, err = f.gatewayAPI().HTTPRoutes(f.ns).Get(f.Context(), "web", metav1.GetOptions{}); err != nil {
			return err
		}
		if !matches(route) {
			return fmt.Errorf("got %s, want: %s", toJSON(route.Spec), want)
		}
		return nil
	})
	return route
}

// parseConditions returns conditions from words such as "Accepted=False:NotAllowed".
func parseConditions(generation int64, words string) (all []metav1.Condition) {
	for word := range strings.FieldsSeq(words) {
		kind, status, _ := strings.Cut(word, "=")
		status, reason, _ := strings.Cut(status, ":")
		if reason == "" {
			reason = kind
		}
		all = append(all, metav1.Condition{Type: kind, Status: metav1.ConditionStatus(status), Reason: reason, Message: "says " + reason,
			ObservedGeneration: generation, LastTransitionTime: metav1.Now()})
	}
	return all
}

// reportAsGateway writes conditions as a gateway does: of the ListenerSet and its first listener, unless those are "", and
// then of the HTTPRoute.
func (f *fixture) reportAsGateway(httpRoute, listenerSet, listener string) {
	f.Helper()
	if listenerSet != "" {
		listenerSets := f.gatewayAPI().ListenerSets(f.ns)
		poll.Eventually(f, "the ListenerSet's status to be written", func() error {
			set, err := listenerSets.Get(f.Context(), "web", metav1.GetOptions{})
			if err != nil {
				return err
			}
			set.Status = gatewayv1.ListenerSetStatus{Conditions: parseConditions(set.Generation, listenerSet)}
			if listener != "" {
				conditions := parseConditions(set.Generation, listener)
				set.Status.Listeners = []gatewayv1.ListenerEntryStatus{{Name: set.Spec.Listeners[0].Name, Conditions: conditions}}
			}
			_, err = listenerSets.UpdateStatus(f.Context(), set, metav1.UpdateOptions{})
			return err
		})
	}
	routes := f.gatewayAPI().HTTPRoutes(f.ns)
	poll.Eventually(f, "the HTTPRoute's status to be written", func() error {
		route, err := routes.Get(f.Context(), "web", metav1.GetOptions{})
		if err != nil {
			return err
		}
		route.Status.Parents = []gatewayv1.RouteParentStatus{{
			ControllerName: "example.com/gateway",
			ParentRef:      route.Spec.ParentRefs[0],
			Conditions:     parseConditions(route.Generation, httpRoute),
		}}
		_, err = routes.UpdateStatus(f.Context(), route, metav1.UpdateOptions{})
		return err
	})
}

// accepted is what a gateway reports of an HTTPRoute that works.
const accepted = "Accepted=True ResolvedRefs=True"

func TestRouteIsRendered(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createService("shop", 80)
	f.createService("canary", 8080)
	f.createSecret("tls")
	route := &unstructured.Unstructured{}
	f.must(yaml.Unmarshal([]byte(`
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
	_, err := f.untypedRoutes().Create(t.Context(), route, metav1.CreateOptions{})
	f.must(err)
	f.waitForRouteCondition("Progressing", "True WaitingForGateway")
	f.expectWrites("PATCH listenersets/web 201", "PATCH httproutes/web 201", "PUT applicationroutes/web/status 200")
	f.reportAsGateway(accepted, "Accepted=True Programmed=True", "Accepted=True Conflicted=False")
	f.waitForRouteCondition("Ready", "True Accepted")
	expectSpec := func(o any, want string) {
		t.Helper()
		got, err := yaml.Marshal(o)
		f.must(err)
		if diff := cmp.Diff(want[1:], string(got)); diff != "" {
			t.Errorf("%T (-want +got):\n%s", o, diff)
		}
	}
	httpRoute := f.waitForHTTPRoute("there", exists)
	expectSpec(httpRoute.Spec, `
hostnames:
- shop.example.com
- '*.shop.example.com'
parentRefs:
- group: gateway.networking.k8s.io
  kind: ListenerSet
  name: web
  namespace: `+f.ns+`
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
	listenerSet, err := f.gatewayAPI().ListenerSets(f.ns).Get(t.Context(), "web", metav1.GetOptions{})
	f.must(err)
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

	f.discardWrites()
	f.restartControllers()
	f.expectWrites()
	f.check("reads after a restart", equal(f.requests.takeReads(), 0))

	// Without the Secret the HTTPRoute moves to the Gateway before the ListenerSet is deleted.
	f.patchRoute(`{"tlsSecret": null, "gateway": {"name": "own"}}`)
	f.waitForHTTPRoute("of the Gateway in its own namespace", func(r *gatewayv1.HTTPRoute) bool {
		p := r.Spec.ParentRefs[0]
		return *p.Kind == "Gateway" && string(*p.Namespace) == f.ns && p.Name == "own"
	})
	want := []string{"PATCH httproutes/web 200", "DELETE listenersets/web 200", "PUT applicationroutes/web/status 200"}
	if got := f.settle(); len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf("got the writes %q, want them to start with %q", got, want)
	}
	// With a Secret it stays there until the gateway has accepted the ListenerSet.
	f.patchRoute(`{"tlsSecret": "tls", "gateway": null}`)
	f.waitForRouteCondition("Progressing", "True WaitingForGateway")
	f.expectWrites("PATCH listenersets/web 201", "PUT applicationroutes/web/status 200")
}

func TestRouteSaysWhatTheGatewaySays(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createService("shop", 80)
	f.createRoute("web", "tls", "shop")
	f.createSecret("tls")
	const programmed, taken = "Accepted=True Programmed=True", "Accepted=False:Invalid Conflicted=True:HostnameConflict"
	// These are steps, not independent cases: each replaces the status that the one before has caused.
	for _, c := range []struct{ httpRoute, listenerSet, listener, condition, reason, message string }{
		{
			httpRoute: accepted, listenerSet: programmed, listener: programmed,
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
			message: "Gateway gateways/public has not reported on the latest HTTPRoute. " +
				"Check that its controller runs and supports HTTPRoutes.",
		},
		{
			httpRoute: "Accepted=False:NoMatchingParent", listenerSet: "Accepted=True Programmed=False:ParentNotProgrammed",
			condition: "Progressing", reason: "ParentNotProgrammed", message: "ListenerSet: says ParentNotProgrammed",
		},
		{
			httpRoute: accepted, listenerSet: "Accepted=False:NotAllowed",
			condition: "Degraded", reason: "NotAllowed", message: "ListenerSet: says NotAllowed",
		},
		{
			httpRoute: accepted, listenerSet: programmed, listener: taken,
			condition: "Degraded", reason: "HostnameConflict", message: "listener exact.shop.example.com: says HostnameConflict",
		},
	} {
		f.reportAsGateway(c.httpRoute, c.listenerSet, c.listener)
		poll.Eventually(t, "the message for "+c.reason, func() error {
			return equal(f.waitForRouteCondition(c.condition, "True "+c.reason), c.message)
		})
		for _, other := range []string{"Ready", "Progressing"} {
			if other != c.condition {
				f.waitForRouteCondition(other, "False "+c.reason)
			}
		}
	}
	f.reportAsGateway(accepted, programmed, programmed)
	f.waitForRouteCondition("Ready", "True Accepted")
	f.patchRoute(`{"hostnames": ["other.example.com"]}`) // which the gateway has not seen yet
	f.waitForRouteCondition("Ready", "False WaitingForGateway")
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
			f := newFixture(t, sharedCluster(t))
			f.startControllers()
			f.createService("shop", 80)
			f.createSecret("tls")
			f.createRoute("web", "", "shop")
			f.patchRoute(`{"hostnames": ["shop.example.com", "www.example.com"]}`)
			f.waitForHTTPRoute("two hostnames", func(r *gatewayv1.HTTPRoute) bool { return len(r.Spec.Hostnames) == 2 })
			f.patchRoute(`{"tlsSecret": "tls"}`)

			f.reportAsGateway(accepted, programmed, listener)
			f.waitForRouteCondition("Ready", "False "+reason)
			f.settle()
			f.waitForHTTPRoute("it still attached to the Gateway", attachedTo("Gateway"))

			f.reportAsGateway(accepted, programmed, programmed)
			f.waitForHTTPRoute("it attached to the ListenerSet", attachedTo("ListenerSet"))
		})
	}
}

func attachedTo(kind gatewayv1.Kind) func(*gatewayv1.HTTPRoute) bool {
	return func(r *gatewayv1.HTTPRoute) bool { return *r.Spec.ParentRefs[0].Kind == kind }
}

func TestBackendWithoutWeightNeedsNoService(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createService("shop", 80)
	f.createRoute("web", "", "shop", "deleted")
	f.waitForRouteCondition("Ready", "False ServiceMissing")

	f.patchRoute(`{"backends": [{"service": "shop", "port": 80}, {"service": "deleted", "port": 80, "weight": 0}]}`)

	f.waitForRouteCondition("Ready", "False WaitingForGateway")
	f.reportAsGateway(accepted, "", "")
	f.waitForRouteCondition("Ready", "True Accepted")
}

func TestRouteDependencies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createService("b", 8080)
	f.createRoute("web", "tls", "a", "b")
	f.createRoute("same", "", "a")
	f.createRoute("other", "", "c")
	poll.Eventually(t, "the message to name all that is missing", func() error {
		const want = `Service "a" does not exist, Service "b" has no port 80, Secret "tls" does not exist. ` +
			"Create what is missing, or change the spec."
		return equal(f.waitForRouteCondition("DependenciesReady", "False ServiceMissing"), want)
	})
	f.waitForRouteCondition("Ready", "False ServiceMissing")
	f.waitForRouteCondition("Degraded", "False AsExpected")
	for _, e := range f.controllers.routes.Queue.Entries() {
		if e.Last.ConsecutiveFailures > 0 {
			t.Errorf("got the queue entry %+v, want no failure for a missing dependency", e)
		}
	}
	f.settle()
	httpRoutes, err := f.gatewayAPI().HTTPRoutes(f.ns).List(t.Context(), metav1.ListOptions{})
	f.must(err)
	f.check("HTTPRoutes for one hostname", equal(len(httpRoutes.Items), 3))

	f.restartControllers() // so that no event from the creation of a child causes a reconcile
	seen := 0
	expectReconciles := func(want ...string) {
		t.Helper()
		reconciled := func() error {
			got := sets.New[string]()
			for _, o := range f.controllers.routes.Queue.Recent()[seen:] {
				got.Insert(o.Key.Name)
			}
			return equal(toJSON(sets.List(got)), toJSON(want))
		}
		poll.Eventually(t, "the reconciled routes", reconciled)
		f.waitUntilIdle()
		f.check("the reconciled routes", reconciled())
		seen = len(f.controllers.routes.Queue.Recent())
	}
	expectReconciles("other", "same", "web")
	services, secrets := f.services(), f.kube.CoreV1().Secrets(f.ns)
	f.createService("a", 80)
	expectReconciles("same", "web")
	_, err = services.Patch(t.Context(), "b", types.MergePatchType, []byte(`{"spec":{"ports":[{"port":80}]}}`), metav1.PatchOptions{})
	f.must(err)
	expectReconciles("web")
	f.waitForRouteCondition("DependenciesReady", "False SecretMissing")
	const data = "c2VjcmV0"
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: "tls", Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: data}},
		StringData: map[string]string{"tls.key": data},
	}
	_, err = secrets.Create(t.Context(), secret, metav1.CreateOptions{})
	f.must(err)
	expectReconciles("web")
	f.waitForRouteCondition("DependenciesReady", "True DependenciesFound")
	f.must(services.Delete(t.Context(), "a", metav1.DeleteOptions{}))
	expectReconciles("same", "web")
	f.waitForRouteCondition("DependenciesReady", "False ServiceMissing")
	f.createService("a", 80)
	expectReconciles("same", "web")
	f.waitForRouteCondition("DependenciesReady", "True DependenciesFound")

	cached := fmt.Sprint(f.routeInformer("secrets").GetStore().List()...)
	if !strings.Contains(cached, "tls") || strings.Contains(cached, data) {
		t.Errorf("got %s in the cache, want the Secret tls without its data", cached)
	}
	f.settle()
	f.stopControllers()
	f.must(secrets.Delete(t.Context(), "tls", metav1.DeleteOptions{}))
	f.routeOptions.TLSSecrets = false
	f.startControllers()
	f.expectWrites() // Secrets are not watched
}

func TestRouteWithoutGateway(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.routeOptions.DefaultGateway = cache.ObjectName{}
	f.startControllers()
	f.createService("shop", 80)
	f.createRoute("web", "", "shop")
	f.waitForRouteCondition("Degraded", "True NoGateway")
	f.waitForRouteCondition("Ready", "False NoGateway")
	f.expectWrites("PUT applicationroutes/web/status 200")
	f.patchRoute(`{"gateway": {"name": "public", "namespace": "gateways"}}`)
	f.waitForRouteCondition("Degraded", "False AsExpected")
	f.waitForHTTPRoute("of that Gateway", func(r *gatewayv1.HTTPRoute) bool { return *r.Spec.ParentRefs[0].Namespace == "gateways" })
}

func TestRouteChildrenOfOthers(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	httpRoutes := f.gatewayAPI().HTTPRoutes(f.ns)
	foreign := &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
	foreign, err := httpRoutes.Create(t.Context(), foreign, metav1.CreateOptions{})
	f.must(err)
	f.createService("shop", 80)
	f.createRoute("web", "", "shop")
	f.check("the message", contains(f.waitForRouteCondition("Degraded", "True AlreadyExists"), "controlled by nobody"))
	f.waitForHTTPRoute("untouched", func(r *gatewayv1.HTTPRoute) bool { return r.ResourceVersion == foreign.ResourceVersion })
	f.must(httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForRouteCondition("Degraded", "False AsExpected")

	f.settle()
	drift := []byte(`{"metadata":{"labels":{"team":"shop"}},"spec":{"hostnames":["evil.example.com"]}}`)
	_, err = httpRoutes.Patch(t.Context(), "web", types.MergePatchType, drift, metav1.PatchOptions{FieldManager: "other"})
	f.must(err)
	f.waitForHTTPRoute("ours, with what another manager has added", func(r *gatewayv1.HTTPRoute) bool {
		return r.Spec.Hostnames[0] == "shop.example.com" && r.Labels["team"] == "shop"
	})
	f.expectWrites("PATCH httproutes/web 200")
	f.waitForRevertEvent("ApplicationRoute", `.spec.hostnames, changed by field manager "other"`)
	f.must(httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForHTTPRoute("recreated", exists)
}

func TestRouteUndecodable(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createService("shop", 80)
	f.createRoute("web", "", "shop")
	f.waitForRouteCondition("Progressing", "True WaitingForGateway")
	f.settle()
	untyped := f.untypedRoutes()
	patch := []byte(`{"spec":{"timeout":"1","hostnames":["new.example.com"]}}`)
	_, err := untyped.Patch(t.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{})
	f.must(err)
	poll.Eventually(t, "the status to name the field", func() error {
		route, err := untyped.Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		return contains(fmt.Sprint(route.Object["status"]), `/spec/timeout is "1": time: missing unit`)
	})
	f.expectOneStatusPatch("applicationroutes/web")
	f.patchRoute(`{"timeout":"1s"}`)
	f.waitForRouteCondition("Progressing", "True WaitingForGateway")
	f.waitForHTTPRoute("new", func(r *gatewayv1.HTTPRoute) bool { return r.Spec.Hostnames[0] == "new.example.com" })
}

// The Gateway API comes and goes, twice.
func TestRouteWithoutGatewayAPI(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{})
	installCRDs(t, control)
	crdResource := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	crds := dynamic.NewForConfigOrDie(control.Config()).Resource(crdResource)
	uninstall := func() {
		t.Helper()
		for _, name := range []string{"httproutes.gateway.networking.k8s.io", "listenersets.gateway.networking.k8s.io"} {
			if err := crds.Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			poll.Eventually(t, name+" to be gone", func() error { return notFound(crds.Get(t.Context(), name, metav1.GetOptions{})) })
		}
	}
	reinstall := func() {
		t.Helper()
		for _, file := range gatewayCRDs(t) {
			if err := control.ApplyFile(t.Context(), file); err != nil {
				t.Fatal(err)
			}
		}
	}
	uninstall()
	f := newFixture(t, control)
	f.startControllers()
	f.createService("shop", 80)
	f.createRoute("web", "", "shop")
	f.createApp()
	for range 2 {
		const want = "the CRD httproutes.gateway.networking.k8s.io is not installed. Install or upgrade the Gateway API."
		poll.Eventually(t, "the message", func() error { return equal(f.waitForRouteCondition("Ready", "False GatewayAPIMissing"), want) })
		f.waitForCondition("Ready", "False RollingOut")
		f.rollOut()
		f.waitForCondition("Ready", "True Available")
		reinstall()
		f.waitForRouteCondition("Progressing", "True WaitingForGateway")
		f.waitForHTTPRoute("there", exists)
		uninstall()
		// The last event before the CRD goes is not always the HTTPRoute's deletion, so nothing else may enqueue the route.
		f.patchRoute(`{"hostnames": ["new.example.com"]}`)
		f.patchApp(`{"image": "web:2"}`)
	}
}
