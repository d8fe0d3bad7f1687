package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayversioned "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned/typed/apis/v1"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	networkingclient "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func (f *Fixture) ApplicationRoutes() networkingclient.ApplicationRouteInterface {
	return versioned.NewForConfigOrDie(f.ControlPlane.Config()).NetworkingV1alpha1().ApplicationRoutes(f.Namespace)
}

// UntypedRoutes is a client that can read and write undecodable ApplicationRoutes.
func (f *Fixture) UntypedRoutes() dynamic.ResourceInterface {
	return dynamic.NewForConfigOrDie(f.ControlPlane.Config()).Resource(applicationroute.Resource).Namespace(f.Namespace)
}

func (f *Fixture) GatewayAPI() gatewayclient.GatewayV1Interface {
	return gatewayversioned.NewForConfigOrDie(f.ControlPlane.Config()).GatewayV1()
}

// CreateRoute creates an ApplicationRoute to port 80 of the given Services. All routes get the same
// hostname, which would matter only to a real gateway.
func (f *Fixture) CreateRoute(name, tlsSecret string, services ...string) {
	f.Helper()
	route := &networking.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: networking.ApplicationRouteSpec{Hostnames: []string{"shop.example.com"}, TLSSecret: tlsSecret}}
	for _, s := range services {
		route.Spec.Backends = append(route.Spec.Backends, networking.Backend{Service: s, Port: 80})
	}
	_, err := f.ApplicationRoutes().Create(f.Context(), route, metav1.CreateOptions{})
	f.Must(err)
}

func (f *Fixture) PatchRoute(spec string) {
	f.Helper()
	_, err := f.ApplicationRoutes().Patch(f.Context(), "web", types.MergePatchType, []byte(`{"spec":`+spec+`}`), metav1.PatchOptions{})
	f.Must(err)
}

func (f *Fixture) CreateService(name string, port int32) {
	f.Helper()
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: port}}},
	}
	_, err := f.Services().Create(f.Context(), service, metav1.CreateOptions{})
	f.Must(err)
	f.waitUntilCached("services", name)
}

func (f *Fixture) CreateSecret(name string) {
	f.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}
	_, err := f.Kube.CoreV1().Secrets(f.Namespace).Create(f.Context(), secret, metav1.CreateOptions{})
	f.Must(err)
	f.waitUntilCached("secrets", name)
}

// RouteInformer returns the informer that the ApplicationRoute controller has for a resource.
func (f *Fixture) RouteInformer(resource string) *informer.Informer {
	f.Helper()
	for _, i := range f.Controllers.Routes.Informers {
		if i.Resource().Resource == resource {
			return i
		}
	}
	f.Fatalf("got the informers %v, want one for %s", f.Controllers.Routes.Informers, resource)
	return nil
}

// waitUntilCached waits until an object is in the cache of the ApplicationRoute controller, so that
// the controller does not report the object as missing. It does nothing unless the controllers run
// in this process.
func (f *Fixture) waitUntilCached(resource, name string) {
	f.Helper()
	if f.Controllers == nil {
		return
	}
	store := f.RouteInformer(resource).GetStore()
	poll.Eventually(f, resource+"/"+name+" to be cached", func() error {
		if keys := store.ListKeys(); !slices.Contains(keys, f.Namespace+"/"+name) {
			return fmt.Errorf("got %q, want it among them", keys)
		}
		return nil
	})
}

// WaitForRouteCondition is like WaitForCondition, but for the ApplicationRoute "web".
func (f *Fixture) WaitForRouteCondition(conditionType, want string) (message string) {
	f.Helper()
	poll.Eventually(f, "the ApplicationRoute's condition "+conditionType, func() error {
		r, err := f.ApplicationRoutes().Get(f.Context(), "web", metav1.GetOptions{})
		f.Must(err)
		message, err = MatchCondition(r.Status.Conditions, conditionType, want, r.Status.ObservedGeneration, r.Generation)
		return err
	})
	return message
}

// WaitForHTTPRoute waits until matches returns true for the HTTPRoute "web", and returns the
// HTTPRoute. want describes the expected state for the failure message.
func (f *Fixture) WaitForHTTPRoute(want string, matches func(*gatewayv1.HTTPRoute) bool) (route *gatewayv1.HTTPRoute) {
	f.Helper()
	poll.Eventually(f, "the HTTPRoute", func() (err error) {
		if route, err = f.GatewayAPI().HTTPRoutes(f.Namespace).Get(f.Context(), "web", metav1.GetOptions{}); err != nil {
			return err
		}
		if !matches(route) {
			return fmt.Errorf("got %s, want: %s", ToJSON(route.Spec), want)
		}
		return nil
	})
	return route
}

// ParseConditions returns conditions from words such as "Accepted=False:NotAllowed".
func ParseConditions(generation int64, words string) (all []metav1.Condition) {
	for word := range strings.FieldsSeq(words) {
		kind, status, _ := strings.Cut(word, "=")
		status, reason, _ := strings.Cut(status, ":")
		if reason == "" {
			reason = kind
		}
		all = append(all, metav1.Condition{
			Type:               kind,
			Status:             metav1.ConditionStatus(status),
			Reason:             reason,
			Message:            "says " + reason,
			ObservedGeneration: generation,
			LastTransitionTime: metav1.Now(),
		})
	}
	return all
}

// ReportAsGateway writes status conditions as a gateway would. The arguments use the format of
// ParseConditions. If listenerSet is not empty, the conditions of the ListenerSet and of its first
// listener are written first. The conditions of the HTTPRoute are written last.
func (f *Fixture) ReportAsGateway(httpRoute, listenerSet, listener string) {
	f.Helper()
	if listenerSet != "" {
		listenerSets := f.GatewayAPI().ListenerSets(f.Namespace)
		poll.Eventually(f, "the ListenerSet's status to be written", func() error {
			set, err := listenerSets.Get(f.Context(), "web", metav1.GetOptions{})
			if err != nil {
				return err
			}
			set.Status = gatewayv1.ListenerSetStatus{Conditions: ParseConditions(set.Generation, listenerSet)}
			if listener != "" {
				conditions := ParseConditions(set.Generation, listener)
				set.Status.Listeners = []gatewayv1.ListenerEntryStatus{{Name: set.Spec.Listeners[0].Name, Conditions: conditions}}
			}
			_, err = listenerSets.UpdateStatus(f.Context(), set, metav1.UpdateOptions{})
			return err
		})
	}
	routes := f.GatewayAPI().HTTPRoutes(f.Namespace)
	poll.Eventually(f, "the HTTPRoute's status to be written", func() error {
		route, err := routes.Get(f.Context(), "web", metav1.GetOptions{})
		if err != nil {
			return err
		}
		route.Status.Parents = []gatewayv1.RouteParentStatus{{
			ControllerName: "example.com/gateway",
			ParentRef:      route.Spec.ParentRefs[0],
			Conditions:     ParseConditions(route.Generation, httpRoute),
		}}
		_, err = routes.UpdateStatus(f.Context(), route, metav1.UpdateOptions{})
		return err
	})
}

// Accepted holds the conditions that a gateway reports for a working HTTPRoute.
const Accepted = "Accepted=True ResolvedRefs=True"

// CreateGateway creates a programmed Gateway in the namespace gateways, and a GatewayClass of the same name.
func CreateGateway(t testing.TB, control *controlplane.ControlPlane, name string) {
	t.Helper()
	err := control.Apply(t.Context(), fmt.Appendf(nil, `
{apiVersion: v1, kind: Namespace, metadata: {name: gateways}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: %s}, spec: {controllerName: example.com/gateway}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: %[1]s, namespace: gateways},
 spec: {gatewayClassName: %[1]s, listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]}}`, name))
	if err != nil {
		t.Fatal(err)
	}
	patch := []byte(ToJSON(map[string]any{"status": gatewayv1.GatewayStatus{Conditions: ParseConditions(1, "Programmed=True")}}))
	gateways := gatewayclient.NewForConfigOrDie(control.Config()).Gateways("gateways")
	if _, err := gateways.Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		t.Fatal(err)
	}
}

var gatewayModule = sync.OnceValues(exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output)

// GatewayCRDs returns the files of the CRDs that an ApplicationRoute needs.
func GatewayCRDs(t testing.TB) (files []string) {
	t.Helper()
	module, err := gatewayModule()
	if err != nil {
		t.Fatalf("find the module of the Gateway API: %v", err)
	}
	dir := filepath.Join(strings.TrimSpace(string(module)), "config/crd/standard")
	for _, name := range []string{"httproutes", "listenersets", "gateways", "gatewayclasses"} {
		files = append(files, filepath.Join(dir, "gateway.networking.k8s.io_"+name+".yaml"))
	}
	return files
}
