package webapp

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// The tests of the pause run cmd/controller, because it is the manager that skips the reconciles.

// setPauseAnnotation sets the pause annotation of the WebApp. value is a JSON string, or null to
// remove the annotation.
func setPauseAnnotation(f *e2e.Fixture, value string) {
	f.Helper()
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"steadwatch.tejo.dev/paused": %s}}}`, value)
	_, err := f.WebApps.Patch(f.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{})
	f.Must(err)
}

// waitUntilPaused waits until the process knows of the pause, has processed the WebApp at least once, and is idle.
func waitUntilPaused(f *e2e.Fixture, p *e2e.Process, reason string) {
	f.Helper()
	f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/web",
		"paused: its reconciles are paused, with the reason: "+reason, "success")
	f.WaitForResponse("http://"+p.DebugAddress+"/debug/queue?kind=webapp", ": 0 processing", " 0 queued")
	f.WaitForResponse("http://"+p.MetricsAddress+"/metrics",
		fmt.Sprintf(`steadwatch_objects_paused{controller="webapp",kind="WebApp",object_namespace=%q} 1`, f.Namespace))
}

func TestPausedWebAppCausesNoWritesUntilItIsResumed(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	var mu sync.Mutex
	var writes []string
	kubeconfig := f.KubeconfigOf(f.StartProxy(f.Intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "/leases") && !strings.Contains(r.URL.Path, "/events") {
			mu.Lock()
			writes = append(writes, r.Method+" "+r.URL.Path)
			mu.Unlock()
		}
		return next.RoundTrip(r)
	})).Config())
	takeWrites := func() (taken []string) {
		mu.Lock()
		defer mu.Unlock()
		taken, writes = writes, nil
		return taken
	}
	config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
	_, err := f.ConfigMaps().Create(t.Context(), config, metav1.CreateOptions{})
	f.Must(err)
	p := f.RunBinary(kubeconfig)
	f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "web" })
	f.WaitForCondition("Ready", "False RollingOut")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	before := f.WaitForDeployment("created", e2e.HasImage("web:1"))

	setPauseAnnotation(f, `"incident 7"`)
	waitUntilPaused(f, p, "incident 7")
	f.WaitForEvent("ReconcilePaused")
	f.Check("whether the writes before the pause were recorded", e2e.Equal(len(takeWrites()) > 0, true))
	f.PatchDeployment(types.JSONPatchType, `[{"op": "add", "path": "/spec/template/spec/containers/0/image", "value": "hotfix"}]`)
	config.Data = map[string]string{"a": "b"}
	_, err = f.ConfigMaps().Update(t.Context(), config, metav1.UpdateOptions{})
	f.Must(err)
	setPauseAnnotation(f, `"incident 8"`)
	waitUntilPaused(f, p, "incident 8")
	f.Must(p.Terminate())
	waitUntilPaused(f, f.RunBinary(kubeconfig), "incident 8")

	if got := takeWrites(); len(got) > 0 {
		t.Errorf("got the writes %q during the pause, want none except to Leases and Events", got)
	}
	f.WaitForDeployment("the edit to stay", e2e.HasImage("hotfix"))

	setPauseAnnotation(f, "null")
	f.WaitForDeployment("the WebApp's image, and the new ConfigMap", func(d *appsv1.Deployment) bool {
		return e2e.HasImage("web:1")(d) && e2e.ToJSON(d.Spec.Template.Annotations) != e2e.ToJSON(before.Spec.Template.Annotations)
	})
	f.WaitForCondition("Ready", "False RollingOut")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
}

func TestPausedWebAppIsDrainedWhenItIsDeleted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	p := f.RunBinary(f.KubeconfigOf(f.ControlPlane.Config()))
	f.CreateApp(e2e.DrainForAnHour)
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	setPauseAnnotation(f, `"incident 7"`)
	waitUntilPaused(f, p, "incident 7")

	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))

	f.WaitForCondition("Progressing", "True Draining")
	f.WaitForDeployment("no replicas", e2e.HasReplicas(0))
	f.RollOut()
	f.WaitUntilAppIsGone()
}

func TestHotfixStaysAlthoughTheWatchHasNotDeliveredThePause(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	proxy := f.StartProxy(f.ControlPlane.Config())
	f.RunBinary(f.KubeconfigOf(proxy.Config()))
	f.CreateApp()
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	proxy.Add(faultproxy.Rule{URL: "/webapps", Match: faultproxy.IsWatch, Freeze: true})

	command, _, _ := strings.Cut(e2e.CodeBlock(t, "docs/reference/webapp.md", "Pause", "sh"), "\n")
	e2e.Output(t, f.AsAdmin("sh", "-c", strings.Replace(command, "NAME", "web -n "+f.Namespace, 1)))
	e2e.Output(t, f.AsAdmin("sh", "-c", "kubectl set image deployment/web app=hotfix -n "+f.Namespace))

	f.WaitForEvent("ReconcilePaused")
	f.WaitForDeployment("the hotfix to stay", e2e.HasImage("hotfix"))
}
