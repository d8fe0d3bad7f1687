package manager

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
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

// All clientsets of a program come from one config, although a custom resource has no protobuf encoding.
func TestProtobufConfigWorksForCustomResources(t *testing.T) {
	t.Parallel()
	for name, accept := range map[string]string{
		"default":       "",
		"both":          runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON,
		"only protobuf": runtime.ContentTypeProtobuf,
	} {
		t.Run(name, func(t *testing.T) {
			f, ctx := e2e.NewFixture(t, e2e.SharedControlPlane(t)), t.Context()
			proxy := f.StartProxy(f.ControlPlane.Config())
			proxy.Add(faultproxy.Rule{Status: http.StatusInternalServerError, Match: func(r *http.Request) bool {
				isProtobuf := func(header string) bool { return strings.HasPrefix(r.Header.Get(header), runtime.ContentTypeProtobuf) }
				if isForBuiltInKind(r) && (!isProtobuf("Content-Type") || !isProtobuf("Accept")) {
					t.Errorf("got a request for %s with the headers %v, want protobuf", r.URL, r.Header)
				}
				return false
			}})
			config := proxy.Config()
			config.ContentType, config.AcceptContentTypes = runtime.ContentTypeProtobuf, accept
			config = shared.NewFactory(config, shared.FactoryOptions{}).ClientConfig()
			apps := versioned.NewForConfigOrDie(config).PlatformV1alpha1().WebApps(f.Namespace)
			f.CreateApp()
			app, err := apps.Get(ctx, "web", metav1.GetOptions{})
			f.Must(err)

			f.Must(status.Update(ctx, apps, &record.FakeRecorder{}, app, func(app *v1alpha1.WebApp) { app.Status.Selector = "a=b" }))
			app, err = apps.Get(ctx, "web", metav1.GetOptions{})
			f.Must(err)
			if app.Status.Selector != "a=b" {
				t.Errorf("got the selector %q, want a=b", app.Status.Selector)
			}

			// These are the other kinds of requests that packages finalizer and child send.
			_, err = finalizer.Add(ctx, apps, app, "example.com/test")
			f.Must(err)
			child := &v1alpha1.WebApp{ObjectMeta: metav1.ObjectMeta{Name: "child"}, Spec: app.Spec}
			_, err = apps.Create(ctx, child, metav1.CreateOptions{})
			f.Must(err)
			f.Must(apps.Delete(ctx, "child", metav1.DeleteOptions{}))

			settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}}
			_, err = kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(f.Namespace).Create(ctx, settings, metav1.CreateOptions{})
			f.Must(err)
		})
	}
}

func isForBuiltInKind(r *http.Request) bool {
	if rest, hasGroup := strings.CutPrefix(r.URL.Path, "/apis/"); hasGroup {
		group, _, _ := strings.Cut(rest, "/")
		return scheme.Scheme.IsGroupRegistered(group)
	}
	return strings.HasPrefix(r.URL.Path, "/api/v1/")
}
