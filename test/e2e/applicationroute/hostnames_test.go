package applicationroute

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// createRouteBehindSelector creates a route with two hostnames. The listener for example.com selects namespaces with team=a.
func createRouteBehindSelector(f *e2e.Fixture) {
	f.Helper()
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: own, namespace: %s}
spec:
  gatewayClassName: public
  listeners:
  - {name: wildcard, port: 80, protocol: HTTP, hostname: "*.example.com"}
  - {name: apex, port: 80, protocol: HTTP, hostname: example.com,
     allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {team: a}}}}}`, f.Namespace)))
	_, err := f.GatewayAPI().Gateways(f.Namespace).Patch(f.Context(), "own", types.MergePatchType,
		[]byte(`{"status": {"conditions": `+e2e.ToJSON(e2e.ParseConditions(1, "Programmed=True"))+`}}`), metav1.PatchOptions{}, "status")
	f.Must(err)
	f.CreateService("shop", 80)
	f.CreateRoute("web", "", "shop")
	f.PatchRoute(`{"hostnames": ["example.com", "www.example.com"], "gateway": {"name": "own"}}`)
}

func setTeam(f *e2e.Fixture, team string) {
	f.Helper()
	_, err := f.Kube.CoreV1().Namespaces().Patch(f.Context(), f.Namespace, types.MergePatchType,
		[]byte(`{"metadata": {"labels": {"team": "`+team+`"}}}`), metav1.PatchOptions{})
	f.Must(err)
}

// The binary has only the permissions of the namespaced installation.
func TestReadyFollowsTheNamespaceAndTheListenerSets(t *testing.T) {
	t.Parallel()
	f := e2e.NewNamespacedInstall(t)
	createRouteBehindSelector(f)
	f.RunInstalled("steadwatch")
	f.ReportAsGateway(e2e.Accepted, "", "")

	f.Check("the message", e2e.Contains(f.WaitForRouteCondition("Ready", "False ListenerMissing"), "serves example.com for"))
	setTeam(f, "a")
	f.WaitForRouteCondition("Ready", "True Accepted")
	setTeam(f, "b")
	f.WaitForRouteCondition("Ready", "False ListenerMissing")

	setTeam(f, "a")
	checkListenerSetOfAnotherNamespace(f)
}

// checkListenerSetOfAnotherNamespace lets a ListenerSet in a namespace that the controller does not reconcile take
// www.example.com from the listener *.example.com.
func checkListenerSetOfAnotherNamespace(f *e2e.Fixture) {
	f.Helper()
	_, err := f.GatewayAPI().Gateways(f.Namespace).Patch(f.Context(), "own", types.MergePatchType,
		[]byte(`{"spec": {"allowedListeners": {"namespaces": {"from": "All"}}}}`), metav1.PatchOptions{})
	f.Must(err)
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: other, namespace: gateways}
spec:
  parentRef: {name: own, namespace: %s}
  listeners: [{name: www, port: 80, protocol: HTTP, hostname: www.example.com}]`, f.Namespace)))
	f.WaitForRouteCondition("Ready", "True Accepted")

	listenerSets := f.GatewayAPI().ListenerSets("gateways")
	_, err = listenerSets.Patch(f.Context(), "other", types.MergePatchType,
		[]byte(`{"status": {"conditions": `+e2e.ToJSON(e2e.ParseConditions(1, "Accepted=True"))+`}}`), metav1.PatchOptions{}, "status")
	f.Must(err)
	f.Check("the message", e2e.Contains(f.WaitForRouteCondition("Ready", "False ListenerMissing"),
		"listener www of ListenerSet gateways/other takes www.example.com"))

	f.Must(listenerSets.Delete(f.Context(), "other", metav1.DeleteOptions{}))
	f.WaitForRouteCondition("Ready", "True Accepted")
}

func TestRouteBehindASelectorStaysReadyInARestart(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	setTeam(f, "a")
	createRouteBehindSelector(f)
	f.StartControllers()
	f.ReportAsGateway(e2e.Accepted, "", "")
	f.WaitForRouteCondition("Ready", "True Accepted")

	f.DiscardWrites()
	f.RestartControllers()

	f.ExpectWrites()
	f.Check("reads after a restart", e2e.Equal(f.Requests.TakeReads(), 0))
}

func TestOnlyARouteBehindASelectorNeedsNamespaces(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	var requests atomic.Int32
	config := f.Intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.URL.Path != "/api/v1/namespaces" {
			return next.RoundTrip(r)
		}
		requests.Add(1)
		unprivileged := r.Clone(r.Context())
		unprivileged.Header.Set("Impersonate-User", "nobody")
		return next.RoundTrip(unprivileged)
	})
	createRouteBehindSelector(f)
	f.PatchRoute(`{"hostnames": ["www.example.com"]}`)
	f.RunBinary(f.KubeconfigOf(f.StartProxy(config).Config()))
	f.ReportAsGateway(e2e.Accepted, "", "")
	f.WaitForRouteCondition("Ready", "True Accepted")
	f.Check("requests for Namespaces", e2e.Equal(requests.Load(), 0))

	f.PatchRoute(`{"hostnames": ["example.com"]}`)

	f.Check("the message", e2e.Contains(f.WaitForRouteCondition("Ready", "False PermissionDenied"), "Namespace"))
}
