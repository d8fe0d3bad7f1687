package applicationroute

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayfake "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned/typed/apis/v1/fake"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// conditions parses words such as "Accepted=False:NotAllowed". Like some gateways, it sets no message.
func conditions(words string) (all []metav1.Condition) {
	for word := range strings.FieldsSeq(words) {
		conditionType, rest, _ := strings.Cut(word, "=")
		status, reason, _ := strings.Cut(rest, ":")
		all = append(all, metav1.Condition{Type: conditionType, Status: metav1.ConditionStatus(status), Reason: reason})
	}
	return all
}

type spec = v1alpha1.ApplicationRouteSpec

// reconcileCase differs from a healthy route to the Service shop on the Gateway gateways/public.
type reconcileCase struct {
	spec                                      func(*spec)
	feature                                   gatewayv1.FeatureName // the only one that the class lists
	gateway, listener, listenerSet, httpRoute string                // conditions
	served                                    gatewayv1.Hostname    // by an existing HTTPRoute that is not cached
	reject                                    string                // a resource

	reason, message string
	stalled         bool
	applied         string // parent and hostnames of the HTTPRoute
}

func TestReconcile(t *testing.T) {
	tls := func(s *spec) { s.TLSSecret = "tls" }
	timeout := func(s *spec) { s.Timeout = &metav1.Duration{Duration: time.Second} }
	https := func(s *spec) { s.Gateway.SectionName = "https" }
	const onGateway, onListenerSet = "Gateway/public/ [a b]", "ListenerSet/web/ [a b]"
	for name, tc := range map[string]reconcileCase{
		"healthy":             {reason: "Accepted", applied: onGateway},
		"no Gateway is named": {spec: func(s *spec) { s.Gateway = nil }, reason: "NoGateway", stalled: true},
		"Gateway is missing": {spec: func(s *spec) { s.Gateway.Namespace = "" },
			reason: "GatewayMissing", message: `"prod/public"`, applied: onGateway},
		"Gateway has no controller": {gateway: "Programmed=Unknown:Pending", reason: "Pending", applied: onGateway},
		"Service is missing":        {spec: func(s *spec) { s.Backends[0].Service = "x" }, reason: "ServiceMissing", applied: onGateway},
		"port is missing":           {spec: func(s *spec) { s.Backends[0].Port = 80 }, reason: "PortMissing", applied: onGateway},
		"gateway has not seen the Service yet": {httpRoute: "Accepted=True ResolvedRefs=False:BackendNotFound",
			reason: "BackendNotFound", applied: onGateway},
		"rejection without a message": {httpRoute: "Accepted=False:NotAllowed",
			reason: "NotAllowed", message: "HTTPRoute: NotAllowed", stalled: true, applied: onGateway},
		"HTTPRoute is denied": {reject: "httproutes", reason: "BadRequest", stalled: true},

		"timeout, supported":          {spec: timeout, feature: "HTTPRouteRequestTimeout", reason: "Accepted", applied: onGateway},
		"timeout, no features listed": {spec: timeout, reason: "Accepted", applied: onGateway},
		"timeout, unsupported":        {spec: timeout, feature: "HTTPRoute", reason: "TimeoutUnsupported", stalled: true, applied: onGateway},

		"named listener": {spec: https, reason: "Accepted", applied: "Gateway/public/https [a b]"},
		"named listener is broken": {spec: https, listener: "ResolvedRefs=False:InvalidCertificateRef",
			reason: "InvalidCertificateRef", message: "listener https", applied: "Gateway/public/https [a b]"},
		"another listener is broken": {gateway: "Accepted=False:ListenersNotValid", listener: "ResolvedRefs=False:X",
			reason: "Accepted", applied: onGateway},

		"TLS, accepted": {spec: tls, served: "a", listenerSet: "Accepted=True", reason: "Accepted", applied: onListenerSet},
		"TLS, a new route is never served without": {spec: tls,
			reason: "WaitingForGateway", message: "sectionName", applied: onListenerSet},
		"TLS, unsupported, only the served hostname stays": {spec: tls, served: "a", feature: "HTTPRoute",
			reason: "ListenerSetUnsupported", message: "sectionName", stalled: true, applied: "Gateway/old/ [a]"},
		"TLS, all hostnames are new": {spec: tls, served: "c", reason: "WaitingForGateway", applied: onListenerSet},
		"TLS, ListenerSet is denied": {spec: tls, served: "a", reject: "listenersets",
			reason: "BadRequest", stalled: true, applied: "Gateway/old/ [a]"},
	} {
		t.Run(name, func(t *testing.T) {
			got, applied := tc.run(t)
			ready := meta.FindStatusCondition(got, "Ready")
			if ready.Reason != tc.reason || !strings.Contains(ready.Message, tc.message) ||
				(ready.Status == metav1.ConditionTrue) != (tc.reason == "Accepted") {
				t.Errorf("got %v, want reason %s and %q", ready, tc.reason, tc.message)
			}
			if meta.IsStatusConditionTrue(got, "Stalled") != tc.stalled {
				t.Errorf("Stalled is not %v", tc.stalled)
			}
			if applied != tc.applied {
				t.Errorf("applied %q, want %q", applied, tc.applied)
			}
		})
	}
}

// run reconciles once, with seeded caches and fake clients.
func (tc reconcileCase) run(t *testing.T) (_ []metav1.Condition, applied string) {
	route := &v1alpha1.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "web"}, Spec: spec{
		Hostnames: []string{"a", "b"}, Backends: []v1alpha1.Backend{{Service: "shop", Port: 8080}},
		Gateway: &v1alpha1.GatewayReference{Namespace: "gateways", Name: "public"}}}
	if tc.spec != nil {
		tc.spec(&route.Spec)
	}
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "shop"}}
	service.Spec.Ports = []corev1.ServicePort{{Port: 443}, {Port: 8080}}
	ports, _ := toServicePorts(service)
	gateway := &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{Namespace: "gateways", Name: "public"}}
	gateway.Spec.GatewayClassName, gateway.Status.Conditions = "example", conditions(tc.gateway)
	gateway.Status.Listeners = []gatewayv1.ListenerStatus{{Name: "https", Conditions: conditions(tc.listener)}}
	trimGateway(gateway)
	class := &gatewayv1.GatewayClass{ObjectMeta: metav1.ObjectMeta{Name: "example"}}
	if tc.feature != "" {
		class.Status.SupportedFeatures = []gatewayv1.SupportedFeature{{Name: tc.feature}}
	}

	client, gatewayClient := fake.NewSimpleClientset(route), &gatewayfake.FakeGatewayV1{Fake: &clienttesting.Fake{}}
	gatewayClient.AddReactor("*", "*", func(action clienttesting.Action) (bool, runtime.Object, error) {
		r := &gatewayv1.HTTPRoute{}
		switch patch, isPatch := action.(clienttesting.PatchAction); {
		case action.Matches("patch", tc.reject):
			return true, nil, apierrors.NewBadRequest("denied")
		case action.Matches("patch", "listenersets"):
			return true, &gatewayv1.ListenerSet{Status: gatewayv1.ListenerSetStatus{Conditions: conditions(tc.listenerSet)}}, nil
		case isPatch:
			err := json.Unmarshal(patch.GetPatch(), r)
			p := r.Spec.ParentRefs[0]
			applied = fmt.Sprintf("%s/%s/%s %s", *p.Kind, p.Name, ptr.Deref(p.SectionName, ""), r.Spec.Hostnames)
			r.Status.Parents = []gatewayv1.RouteParentStatus{{Conditions: conditions(cmp.Or(tc.httpRoute, "Accepted=True"))}}
			return true, r, err
		case action.Matches("get", "httproutes") && tc.served != "":
			r.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(route, kind)}
			r.Spec.Hostnames = []gatewayv1.Hostname{tc.served}
			r.Spec.ParentRefs = []gatewayv1.ParentReference{{Kind: new(gatewayv1.Kind("Gateway")), Name: "old"}}
			return true, r, nil
		}
		return true, nil, apierrors.NewNotFound(action.GetResource().GroupResource(), "web")
	})
	queue := controller.NewQueue("test", controller.Options{})
	defer queue.ShutDown()
	factory := informer.NewFactory(&rest.Config{})
	c := New(gatewayClient, client, factory, queue, &record.FakeRecorder{}, Options{})
	services := factory.InformersFor(corev1.SchemeGroupVersion.WithResource("services"))[0]
	if err := cmp.Or(c.routes.GetIndexer().Add(route), services.GetIndexer().Add(ports),
		c.gateways.GetIndexer().Add(gateway), c.classes.GetIndexer().Add(class)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Reconcile(t.Context(), cache.MetaObjectToName(route)); (err != nil) != (tc.reject != "") {
		t.Fatalf("Reconcile returned %v", err)
	}
	route, err := client.NetworkingV1alpha1().ApplicationRoutes("prod").Get(t.Context(), "web", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return route.Status.Conditions, applied
}

func TestAttachedRoutesEnqueueNothing(t *testing.T) {
	gateway := func(routes int32, listener string) *gatewayv1.Gateway {
		g := &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{ResourceVersion: fmt.Sprint(routes)}}
		g.Status.Listeners = []gatewayv1.ListenerStatus{{AttachedRoutes: routes, Conditions: conditions(listener)}}
		for i := range g.Status.Listeners[0].Conditions { // some gateways renew it with every write
			g.Status.Listeners[0].Conditions[i].LastTransitionTime = metav1.Unix(int64(routes), 0)
		}
		trimGateway(g)
		return g
	}
	for listener, want := range map[string]bool{"Accepted=True": false, "Accepted=False": true} {
		enqueued := false
		h := gatewayHandler{cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, _ any) { enqueued = true }}}
		if h.OnUpdate(gateway(1, "Accepted=True"), gateway(2, listener)); enqueued != want {
			t.Errorf("%s: enqueued is %v", listener, enqueued)
		}
	}
}
