package manager

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// Kubernetes' own controllers read protobuf, so a cluster keeps working while the API server cannot
// serve a built-in kind as JSON. The proxy stands in for such an API server.
func TestBuiltInKindsAreReadAsProtobuf(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	proxy := f.StartProxy(f.ControlPlane.Config())
	proxy.Add(faultproxy.Rule{Method: http.MethodGet, Status: http.StatusInternalServerError, Match: func(r *http.Request) bool {
		accept := r.Header.Get("Accept")
		isRefused := isForBuiltInKind(r) && !strings.HasPrefix(accept, runtime.ContentTypeProtobuf)
		if isRefused {
			t.Errorf("got a request for %s as %q, want protobuf", r.URL, accept)
		}
		return isRefused
	}})
	p := f.RunBinary(f.KubeconfigOf(proxy.Config()), "--tls-secrets", e2e.LongLeaseFlag)

	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	f.CreateRoute("web", "", "shop")
	f.WaitForRouteCondition("DependenciesReady", "False ServiceMissing")
	f.CreateService("shop", 80)
	f.ReportAsGateway(e2e.Accepted, "", "")
	f.WaitForRouteCondition("Ready", "True Accepted")

	// Pods have no informer. They are listed to explain why a WebApp is not Ready.
	f.Must(f.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: %s}}
---
{apiVersion: v1, kind: Pod, metadata: {name: web-1, namespace: %[1]s, labels: {platform.tejo.dev/webapp: web}},
 spec: {containers: [{name: a, image: a}]}}`, f.Namespace)))
	f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/web", "web-1 is not ready")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
}

func isForBuiltInKind(r *http.Request) bool {
	if rest, hasGroup := strings.CutPrefix(r.URL.Path, "/apis/"); hasGroup {
		group, _, _ := strings.Cut(rest, "/")
		return scheme.Scheme.IsGroupRegistered(group)
	}
	return strings.HasPrefix(r.URL.Path, "/api/v1/")
}
