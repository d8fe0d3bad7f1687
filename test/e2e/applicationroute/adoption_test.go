package applicationroute

import (
	"errors"
	"net/http"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// A listener takes its hostname from the wildcard listeners of its Gateway, even if it has no route.

func TestUnrelatedHTTPRoutePreventsTheListenerSet(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	unrelated := &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
	_, err := f.GatewayAPI().HTTPRoutes(f.Namespace).Create(t.Context(), unrelated, metav1.CreateOptions{})
	f.Must(err)

	f.CreateSecret("tls")
	f.CreateRoute("web", "tls", "shop")

	f.WaitForRouteCondition("Ready", "False AlreadyExists")
	f.Check("the ListenerSet", e2e.NotFound(f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{})))
}

func TestReleasedHTTPRoutePreventsTheListenerSet(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateRoute("web", "", "shop")
	f.WaitForHTTPRoute("any", e2e.Exists)
	patchHTTPRoute(f, `{"metadata": {"ownerReferences": null}}`)
	f.WaitForRouteCondition("Ready", "False AlreadyExists")

	f.CreateSecret("tls")
	f.PatchRoute(`{"tlsSecret": "tls"}`)

	f.WaitForRouteCondition("Ready", "False AlreadyExists")
	f.Check("the ListenerSet", e2e.NotFound(f.GatewayAPI().ListenerSets(f.Namespace).Get(t.Context(), "web", metav1.GetOptions{})))
}

func TestAdoptedHTTPRouteNeverLeavesItsGatewayEarly(t *testing.T) {
	t.Parallel()
	for name, labels := range map[string]string{"with its labels": "{}", "without its labels": "null"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			leaveHTTPRouteBehind(f, `{"metadata": {"ownerReferences": null, "labels": `+labels+`}}`)
			f.SetFault(func(r *http.Request) error {
				if e2e.IsPatchOf(r, "listenersets/web") {
					live, err := f.GatewayAPI().HTTPRoutes(f.Namespace).Get(r.Context(), "web", metav1.GetOptions{})
					if err == nil && !attachedTo("Gateway")(live) {
						t.Errorf("got the parents %s before the ListenerSet exists, want the Gateway", e2e.ToJSON(live.Spec.ParentRefs))
					}
				}
				return nil
			})

			f.CreateSecret("tls")
			f.CreateRoute("web", "tls", "shop")
			f.StartControllers()

			f.WaitForRouteCondition("Ready", "False ServiceMissing")
			f.WaitForHTTPRoute("it adopted, and attached to the Gateway", func(r *gatewayv1.HTTPRoute) bool {
				return len(r.OwnerReferences) == 1 && attachedTo("Gateway")(r)
			})
		})
	}
}

// The orphan is attached to the Gateway, so it would serve the backends of the new route without TLS.
func TestAdoptionServesNothingNewWhileTheListenerSetIsRefused(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	leaveHTTPRouteBehind(f, `{"metadata": {"ownerReferences": null}}`)
	before := f.WaitForHTTPRoute("any", e2e.Exists)
	f.SetFault(func(r *http.Request) error {
		if e2e.IsPatchOf(r, "listenersets/web") {
			return errors.New("unavailable")
		}
		return nil
	})

	f.CreateSecret("tls")
	f.CreateRoute("web", "tls", "admin")
	f.PatchRoute(`{"hostnames": ["admin.example.com"]}`)
	f.StartControllers()

	f.WaitForRouteCondition("Ready", "False ReconcileError")
	f.Check("the HTTPRoute", e2e.Equal(e2e.ToJSON(f.WaitForHTTPRoute("any", e2e.Exists).Spec), e2e.ToJSON(before.Spec)))
}

// As with "kubectl replace --force", the garbage collector deletes the HTTPRoute of the previous route during a reconcile.
func TestReplacedRouteIsNotServedOverHTTP(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	leaveHTTPRouteBehind(f, `{"metadata": {"finalizers": ["example.com/slow-collector"]}}`)
	collect := sync.OnceFunc(func() {
		httpRoutes := f.GatewayAPI().HTTPRoutes(f.Namespace)
		release := []byte(`{"metadata": {"finalizers": null}}`)
		err := httpRoutes.Delete(t.Context(), "web", metav1.DeleteOptions{})
		_, patchErr := httpRoutes.Patch(t.Context(), "web", types.MergePatchType, release, metav1.PatchOptions{})
		if err := errors.Join(err, patchErr); err != nil {
			t.Error(err)
		}
	})
	f.SetFault(func(r *http.Request) error {
		if r.Method != http.MethodGet { // the first write of the controller
			collect()
		}
		return nil
	})

	f.CreateSecret("tls")
	f.CreateRoute("web", "tls", "shop")
	f.StartControllers()

	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	if r := f.WaitForHTTPRoute("any", e2e.Exists); attachedTo("Gateway")(r) {
		t.Errorf("got the parents %s, want only the ListenerSet", e2e.ToJSON(r.Spec.ParentRefs))
	}
}

// leaveHTTPRouteBehind creates a route without TLS, stops the controllers, patches the HTTPRoute and deletes the route.
func leaveHTTPRouteBehind(f *e2e.Fixture, patch string) {
	f.Helper()
	f.StartControllers()
	f.CreateRoute("web", "", "shop")
	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	f.StopControllers()
	patchHTTPRoute(f, patch)
	f.Must(f.ApplicationRoutes().Delete(f.Context(), "web", metav1.DeleteOptions{}))
}

func patchHTTPRoute(f *e2e.Fixture, patch string) {
	f.Helper()
	_, err := f.GatewayAPI().HTTPRoutes(f.Namespace).Patch(f.Context(), "web", types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	f.Must(err)
}
