package system

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayversioned "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned/typed/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	networkingclient "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/networking/v1alpha1"
)

func (w *world) applicationRoutes() networkingclient.ApplicationRouteInterface {
	return versioned.NewForConfigOrDie(w.control.Config()).NetworkingV1alpha1().ApplicationRoutes(w.ns)
}

func (w *world) gatewayAPI() gatewayclient.GatewayV1Interface {
	return gatewayversioned.NewForConfigOrDie(w.control.Config()).GatewayV1()
}

// createRoute makes a route to port 80 of these Services. All have the same hostname: who gets it is for the gateway to say.
func (w *world) createRoute(name, tlsSecret string, services ...string) {
	w.Helper()
	route := &networking.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: networking.ApplicationRouteSpec{Hostnames: []string{"shop.example.com"}, TLSSecret: tlsSecret}}
	for _, s := range services {
		route.Spec.Backends = append(route.Spec.Backends, networking.Backend{Service: s, Port: 80})
	}
	_, err := w.applicationRoutes().Create(w.Context(), route, metav1.CreateOptions{})
	w.must(err)
}

func (w *world) patchRoute(spec string) {
	w.Helper()
	_, err := w.applicationRoutes().Patch(w.Context(), "web", types.MergePatchType, []byte(`{"spec":`+spec+`}`), metav1.PatchOptions{})
	w.must(err)
}

func (w *world) createService(name string, port int32) {
	w.Helper()
	_, err := w.kube.CoreV1().Services(w.ns).Create(w.Context(), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: port}}}}, metav1.CreateOptions{})
	w.must(err)
	w.cached("services", name)
}

func (w *world) createSecret(name string) {
	w.Helper()
	_, err := w.kube.CoreV1().Secrets(w.ns).Create(w.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	w.must(err)
	w.cached("secrets", name)
}

// cached waits until the controllers know an object, so that the next one does not find it missing at first.
func (w *world) cached(resource, name string) {
	w.Helper()
	if w.informers == nil { // no controllers run in this process
		return
	}
	w.eventually(name+" to be cached", func() string {
		for _, i := range w.shown[1].Informers {
			if _, cached, _ := i.GetStore().GetByKey(w.ns + "/" + name); i.String() == resource && !cached {
				return "not yet"
			}
		}
		return ""
	})
}

func (w *world) routeCondition(kind, want string) (message string) {
	w.Helper()
	return w.conditionOf(kind, want, func() (metav1.Object, int64, []metav1.Condition) {
		route, err := w.applicationRoutes().Get(w.Context(), "web", metav1.GetOptions{})
		w.must(err)
		return route, route.Status.ObservedGeneration, route.Status.Conditions
	})
}

func (w *world) httpRoute(what string, f func(*gatewayv1.HTTPRoute) bool) (route *gatewayv1.HTTPRoute) {
	w.Helper()
	w.eventually("HTTPRoute: "+what, func() (got string) {
		var err error
		if route, err = w.gatewayAPI().HTTPRoutes(w.ns).Get(w.Context(), "web", metav1.GetOptions{}); err != nil {
			return err.Error()
		}
		if !f(route) {
			return fmt.Sprintf("%+v", route.Spec)
		}
		return ""
	})
	return route
}

// said returns conditions from words such as "Accepted=False:NotAllowed".
func said(generation int64, words string) (all []metav1.Condition) {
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

// gatewaySays plays the gateway. It reports on the ListenerSet and its first listener if there is one, then on the HTTPRoute.
func (w *world) gatewaySays(httpRoute, listenerSet, listener string) {
	w.Helper()
	w.eventually("the gateway to report on the ListenerSet", func() string {
		if listenerSet == "" {
			return ""
		}
		set, err := w.gatewayAPI().ListenerSets(w.ns).Get(w.Context(), "web", metav1.GetOptions{})
		if err != nil {
			return err.Error()
		}
		set.Status.Conditions = said(set.Generation, listenerSet)
		set.Status.Listeners = nil
		if listener != "" {
			set.Status.Listeners = []gatewayv1.ListenerEntryStatus{{Name: set.Spec.Listeners[0].Name, Conditions: said(set.Generation, listener)}}
		}
		if _, err := w.gatewayAPI().ListenerSets(w.ns).UpdateStatus(w.Context(), set, metav1.UpdateOptions{}); err != nil {
			return err.Error()
		}
		return ""
	})
	w.eventually("the gateway to report on the HTTPRoute", func() string {
		route := w.httpRoute("there", func(*gatewayv1.HTTPRoute) bool { return true })
		route.Status.Parents = []gatewayv1.RouteParentStatus{{ControllerName: "example.com/gateway", ParentRef: route.Spec.ParentRefs[0], Conditions: said(route.Generation, httpRoute)}}
		if _, err := w.gatewayAPI().HTTPRoutes(w.ns).UpdateStatus(w.Context(), route, metav1.UpdateOptions{}); err != nil {
			return err.Error()
		}
		return ""
	})
}

const accepted = "Accepted=True ResolvedRefs=True"

func TestRouteIsRendered(t *testing.T) {
	w := newWorld(t)
	w.createService("shop", 80)
	w.createService("canary", 8080)
	w.createSecret("tls")
	route := &unstructured.Unstructured{}
	w.must(yaml.Unmarshal([]byte(`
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
	_, err := dynamic.NewForConfigOrDie(w.control.Config()).Resource(resource).Namespace(w.ns).Create(t.Context(), route, metav1.CreateOptions{})
	w.must(err)
	w.routeCondition("Progressing", "True WaitingForGateway")
	w.expectWrites("PATCH listenersets/web 201, PATCH httproutes/web 201, PUT applicationroutes/web/status 200")
	w.gatewaySays(accepted, "Accepted=True Programmed=True", "Accepted=True Conflicted=False")
	w.routeCondition("Ready", "True Accepted")
	spec := func(o any, want string) {
		t.Helper()
		if got, _ := yaml.Marshal(o); string(got) != want[1:] {
			t.Errorf("%s", got)
		}
	}
	httpRoute := w.httpRoute("there", func(*gatewayv1.HTTPRoute) bool { return true })
	spec(httpRoute.Spec, `
hostnames:
- shop.example.com
- '*.shop.example.com'
parentRefs:
- group: gateway.networking.k8s.io
  kind: ListenerSet
  name: web
  namespace: `+w.ns+`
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
	listenerSet, err := w.gatewayAPI().ListenerSets(w.ns).Get(t.Context(), "web", metav1.GetOptions{})
	w.must(err)
	spec(listenerSet.Spec, `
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

	w.written()
	w.stop()
	w.reads = 0
	w.start()
	w.expectWrites("")
	if w.reads > 0 {
		t.Errorf("%d reads after a restart", w.reads)
	}

	// Without the Secret the HTTPRoute moves to the Gateway before the ListenerSet is deleted.
	w.patchRoute(`{"tlsSecret": null, "gateway": {"name": "own"}}`)
	w.httpRoute("of the Gateway in its own namespace", func(r *gatewayv1.HTTPRoute) bool {
		p := r.Spec.ParentRefs[0]
		return *p.Kind == "Gateway" && string(*p.Namespace) == w.ns && p.Name == "own"
	})
	if got := w.written(); !strings.HasPrefix(got, "PATCH httproutes/web 200, DELETE listenersets/web 200, PUT applicationroutes/web/status 200") {
		t.Error(got)
	}
	// With a Secret it stays there until the gateway has accepted the ListenerSet.
	w.patchRoute(`{"tlsSecret": "tls", "gateway": null}`)
	w.routeCondition("Progressing", "True WaitingForGateway")
	w.expectWrites("PATCH listenersets/web 201, PUT applicationroutes/web/status 200")
}

func TestRouteSaysWhatTheGatewaySays(t *testing.T) {
	w := newWorld(t)
	w.createService("shop", 80)
	w.createRoute("web", "tls", "shop")
	w.createSecret("tls")
	const programmed, taken = "Accepted=True Programmed=True", "Accepted=False:Invalid Conflicted=True:HostnameConflict"
	for _, c := range []struct{ httpRoute, listenerSet, listener, condition, reason, message string }{
		{accepted, programmed, programmed, "Ready", "Accepted", "the gateway has accepted the route"},
		{"Accepted=False:NotAllowedByListeners", programmed, "", "Degraded", "NotAllowedByListeners", "HTTPRoute: says NotAllowedByListeners"},
		{"Accepted=Unknown:Pending", programmed, "", "Progressing", "Pending", "HTTPRoute: says Pending"},
		{"Programmed=True", programmed, "", "Progressing", "WaitingForGateway", "Gateway gateways/public has not reported on the latest HTTPRoute. Check that its controller runs and supports HTTPRoutes."},
		{"Accepted=False:NoMatchingParent", "Accepted=True Programmed=False:ParentNotProgrammed", "", "Progressing", "ParentNotProgrammed", "ListenerSet: says ParentNotProgrammed"},
		{accepted, "Accepted=False:NotAllowed", "", "Degraded", "NotAllowed", "ListenerSet: says NotAllowed"},
		{accepted, programmed, taken, "Degraded", "HostnameConflict", "listener exact.shop.example.com: says HostnameConflict"},
	} {
		w.gatewaySays(c.httpRoute, c.listenerSet, c.listener)
		if got := w.routeCondition(c.condition, "True "+c.reason); got != c.message {
			t.Errorf("%+v: %s", c, got)
		}
		for _, other := range []string{"Ready", "Progressing"} {
			if other != c.condition {
				w.routeCondition(other, "False "+c.reason)
			}
		}
	}
	w.gatewaySays(accepted, programmed, programmed)
	w.routeCondition("Ready", "True Accepted")
	w.patchRoute(`{"hostnames": ["other.example.com"]}`) // which the gateway has not seen yet
	w.routeCondition("Ready", "False WaitingForGateway")
}

func TestRouteDependencies(t *testing.T) {
	w := newWorld(t)
	w.createService("b", 8080)
	w.createRoute("web", "tls", "a", "b")
	w.createRoute("same", "", "a")
	w.createRoute("other", "", "c")
	w.eventually("what is missing", func() string {
		got := w.routeCondition("DependenciesReady", "False ServiceMissing")
		return strings.TrimPrefix(got, `Service "a" does not exist, Service "b" has no port 80, Secret "tls" does not exist. Create what is missing, or change the spec.`)
	})
	w.routeCondition("Ready", "False ServiceMissing")
	w.routeCondition("Degraded", "False AsExpected")
	for _, e := range w.routes.queue.Entries() {
		if e.Last.ConsecutiveFailures > 0 {
			t.Errorf("something missing is an error: %+v", e)
		}
	}
	wakes := func(want ...string) {
		t.Helper()
		w.written()
		w.mu.Lock()
		defer w.mu.Unlock()
		slices.Sort(w.reconciled)
		if got := slices.Compact(w.reconciled); !slices.Equal(got, want) {
			t.Errorf("reconciled: %v, want %v", got, want)
		}
		w.reconciled = nil
	}
	w.cached("httproutes.gateway.networking.k8s.io", "same")
	w.cached("httproutes.gateway.networking.k8s.io", "other")
	w.cached("httproutes.gateway.networking.k8s.io", "web")
	w.cached("listenersets.gateway.networking.k8s.io", "web")
	wakes("other", "same", "web")
	if all, err := w.gatewayAPI().HTTPRoutes(w.ns).List(t.Context(), metav1.ListOptions{}); err != nil || len(all.Items) != 3 {
		t.Errorf("%d HTTPRoutes for one hostname: %v", len(all.Items), err)
	}
	services, secrets := w.kube.CoreV1().Services(w.ns), w.kube.CoreV1().Secrets(w.ns)
	w.createService("a", 80)
	wakes("same", "web")
	_, err := services.Patch(t.Context(), "b", types.MergePatchType, []byte(`{"spec":{"ports":[{"port":80}]}}`), metav1.PatchOptions{})
	w.must(err)
	wakes("web")
	w.routeCondition("DependenciesReady", "False SecretMissing")
	const data = "c2VjcmV0"
	_, err = secrets.Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "tls",
		Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: data}}, StringData: map[string]string{"tls.key": data}}, metav1.CreateOptions{})
	w.must(err)
	wakes("web")
	w.routeCondition("DependenciesReady", "True DependenciesFound")
	w.must(services.Delete(t.Context(), "a", metav1.DeleteOptions{}))
	wakes("same", "web")
	w.routeCondition("DependenciesReady", "False ServiceMissing")
	w.createService("a", 80)
	wakes("same", "web")
	w.routeCondition("DependenciesReady", "True DependenciesFound")

	for _, i := range w.informers {
		if i.String() == "secrets" {
			if cached := fmt.Sprint(i.GetStore().List()...); !strings.Contains(cached, "tls") || strings.Contains(cached, data) {
				t.Error(cached)
			}
		}
	}
	w.stop()
	w.must(secrets.Delete(t.Context(), "tls", metav1.DeleteOptions{}))
	w.routes.TLSSecrets = false
	w.start()
	w.expectWrites("") // Secrets are not watched
}

func TestRouteWithoutGateway(t *testing.T) {
	w := newWorld(t)
	w.stop()
	w.routes.DefaultGateway = cache.ObjectName{}
	w.start()
	w.createService("shop", 80)
	w.createRoute("web", "", "shop")
	w.routeCondition("Degraded", "True NoGateway")
	w.routeCondition("Ready", "False NoGateway")
	w.expectWrites("PUT applicationroutes/web/status 200")
	w.patchRoute(`{"gateway": {"name": "public", "namespace": "gateways"}}`)
	w.routeCondition("Degraded", "False AsExpected")
	w.httpRoute("of that Gateway", func(r *gatewayv1.HTTPRoute) bool { return *r.Spec.ParentRefs[0].Namespace == "gateways" })
}

func TestRouteChildrenOfOthers(t *testing.T) {
	w := newWorld(t)
	httpRoutes := w.gatewayAPI().HTTPRoutes(w.ns)
	foreign, err := httpRoutes.Create(t.Context(), &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Name: "web"}}, metav1.CreateOptions{})
	w.must(err)
	w.createService("shop", 80)
	w.createRoute("web", "", "shop")
	if message := w.routeCondition("Degraded", "True AlreadyExists"); !strings.Contains(message, "controlled by nobody") {
		t.Error(message)
	}
	w.httpRoute("untouched", func(r *gatewayv1.HTTPRoute) bool { return r.ResourceVersion == foreign.ResourceVersion })
	w.must(httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.routeCondition("Degraded", "False AsExpected")

	w.written()
	_, err = httpRoutes.Patch(t.Context(), "web", types.MergePatchType, []byte(`{"metadata":{"labels":{"team":"shop"}},"spec":{"hostnames":["evil.example.com"]}}`), metav1.PatchOptions{FieldManager: "other"})
	w.must(err)
	w.httpRoute("ours, with what another manager has added", func(r *gatewayv1.HTTPRoute) bool {
		return r.Spec.Hostnames[0] == "shop.example.com" && r.Labels["team"] == "shop"
	})
	w.expectWrites("PATCH httproutes/web 200")
	w.must(httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.httpRoute("recreated", func(*gatewayv1.HTTPRoute) bool { return true })
}

func TestRouteUndecodable(t *testing.T) {
	w := newWorld(t)
	w.createService("shop", 80)
	w.createRoute("web", "", "shop")
	w.routeCondition("Progressing", "True WaitingForGateway")
	w.written()
	untyped := dynamic.NewForConfigOrDie(w.control.Config()).Resource(resource).Namespace(w.ns)
	_, err := untyped.Patch(t.Context(), "web", types.MergePatchType, []byte(`{"spec":{"timeout":"1","hostnames":["new.example.com"]}}`), metav1.PatchOptions{})
	w.must(err)
	w.eventually("the route to say so", func() string {
		route, err := untyped.Get(t.Context(), "web", metav1.GetOptions{})
		w.must(err)
		if got := fmt.Sprint(route.Object["status"]); !strings.Contains(got, `/spec/timeout is "1": time: missing unit`) {
			return got
		}
		return ""
	})
	if got := strings.ReplaceAll(w.written(), ", PATCH applicationroutes/web/status 409", ""); got != "PATCH applicationroutes/web/status 200" {
		t.Error(got)
	}
	w.patchRoute(`{"timeout":"1s"}`)
	w.routeCondition("Progressing", "True WaitingForGateway")
	w.httpRoute("new", func(r *gatewayv1.HTTPRoute) bool { return r.Spec.Hostnames[0] == "new.example.com" })
}

// The Gateway API comes and goes, twice.
func TestRouteWithoutGatewayAPI(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{})
	installCRDs(t, control)
	crds := dynamic.NewForConfigOrDie(control.Config()).Resource(schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"})
	uninstall := func() {
		t.Helper()
		for _, name := range []string{"httproutes.gateway.networking.k8s.io", "listenersets.gateway.networking.k8s.io"} {
			if err := crds.Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			eventually(t, name+" gone", func() bool {
				_, err := crds.Get(t.Context(), name, metav1.GetOptions{})
				return apierrors.IsNotFound(err)
			})
		}
	}
	reinstall := func() {
		t.Helper()
		for _, file := range gatewayCRDs() {
			if err := control.ApplyFile(t.Context(), file); err != nil {
				t.Fatal(err)
			}
		}
	}
	uninstall()
	w := newWorldOn(t, control)
	w.createService("shop", 80)
	w.createRoute("web", "", "shop")
	w.create()
	for range 2 {
		if message := w.routeCondition("Ready", "False GatewayAPIMissing"); message != "the CRD httproutes.gateway.networking.k8s.io is not installed. Install or upgrade the Gateway API." {
			t.Error(message)
		}
		w.condition("Ready", "False RollingOut")
		w.rollOut()
		w.condition("Ready", "True Available")
		reinstall()
		w.routeCondition("Progressing", "True WaitingForGateway")
		w.httpRoute("there", func(*gatewayv1.HTTPRoute) bool { return true })
		uninstall()
		// The last event before the CRD goes is not always the HTTPRoute's deletion, so nothing else may enqueue the route.
		w.patchRoute(`{"hostnames": ["new.example.com"]}`)
		w.patch(`{"image": "web:2"}`)
	}
}
