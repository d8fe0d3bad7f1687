package applicationroute

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// external-dns publishes a hostname as soon as it sees the HTTPRoute, so even the first version must have the annotation.
func TestHTTPRouteHasItsAnnotationsAndLabelsFromItsCreation(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	httpRoutes := f.GatewayAPI().HTTPRoutes(f.Namespace)
	describe := func(r *gatewayv1.HTTPRoute) string {
		return fmt.Sprintf("target=%s note=%s tier=%s", r.Annotations["example.com/target"], r.Annotations["note"], r.Labels["tier"])
	}
	waitFor := func(want string) {
		t.Helper()
		f.WaitForHTTPRoute(want, func(r *gatewayv1.HTTPRoute) bool { return describe(r) == want })
	}
	f.CreateRoute("web", "", "shop")
	f.PatchRoute(`{"commonLabels": {"tier": "any"}, "httpRoute": {"annotations": {"example.com/target": "a"}, "labels": {"tier": "edge"}}}`)
	watch, err := httpRoutes.Watch(t.Context(), metav1.ListOptions{ResourceVersion: "0"})
	f.Must(err)
	defer watch.Stop()

	f.StartControllers()

	waitFor("target=a note= tier=edge")
	first := (<-watch.ResultChan()).Object.(*gatewayv1.HTTPRoute)
	f.Check("the first version", e2e.Equal(describe(first), "target=a note= tier=edge"))

	edit := `{"metadata": {"annotations": {"example.com/target": "edited", "note": "theirs"}}}`
	_, err = httpRoutes.Patch(t.Context(), "web", types.MergePatchType, []byte(edit), metav1.PatchOptions{})
	f.Must(err)
	waitFor("target=a note=theirs tier=edge")

	f.PatchRoute(`{"httpRoute": {"annotations": {"not a key": "a"}}}`)
	f.Check("the message", e2e.Contains(f.WaitForRouteCondition("Ready", "False Invalid"), "metadata.annotations", "not a key"))

	f.PatchRoute(`{"httpRoute": null}`)
	waitFor("target= note=theirs tier=any")
}
