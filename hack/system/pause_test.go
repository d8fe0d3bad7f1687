package system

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
)

// The tests of the pause run cmd/controller, because it is the manager that skips the reconciles.

// setPauseAnnotation takes a JSON string, or null to remove the annotation.
func (f *fixture) setPauseAnnotation(value string) {
	f.Helper()
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"steadwatch.tejo.dev/paused": %s}}}`, value)
	_, err := f.apps.Patch(f.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{})
	f.must(err)
}

// waitUntilPaused waits until the process knows of the pause, has processed the WebApp at least once, and is idle.
func (f *fixture) waitUntilPaused(p *process, reason string) {
	f.Helper()
	f.waitForResponse("http://"+p.debug+"/debug/explain?kind=webapp&key="+f.ns+"/web",
		"paused: its reconciles are paused, with the reason: "+reason, "success")
	f.waitForResponse("http://"+p.debug+"/debug/queue?kind=webapp", ": 0 processing", " 0 queued")
	f.waitForResponse("http://"+p.metrics+"/metrics",
		fmt.Sprintf(`steadwatch_objects_paused{controller="webapp",kind="WebApp",object_namespace=%q} 1`, f.ns))
}

func TestPausedWebAppCausesNoWritesUntilItIsResumed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	var mu sync.Mutex
	var writes []string
	kubeconfig := f.kubeconfigOf(f.startProxy(f.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "/leases") {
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
	_, err := f.configMaps().Create(t.Context(), config, metav1.CreateOptions{})
	f.must(err)
	p := f.runBinary(kubeconfig)
	f.createApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "web" })
	f.waitForCondition("Ready", "False RollingOut")
	f.rollOut()
	f.waitForEvent("Available") // Events are written in the background
	before := f.waitForDeployment("created", hasImage("web:1"))

	f.setPauseAnnotation(`"incident 7"`)
	f.waitUntilPaused(p, "incident 7")
	f.check("whether the writes before the pause were recorded", equal(len(takeWrites()) > 0, true))
	f.patchDeployment(types.JSONPatchType, `[{"op": "add", "path": "/spec/template/spec/containers/0/image", "value": "hotfix"}]`)
	config.Data = map[string]string{"a": "b"}
	_, err = f.configMaps().Update(t.Context(), config, metav1.UpdateOptions{})
	f.must(err)
	f.setPauseAnnotation(`"incident 8"`)
	f.waitUntilPaused(p, "incident 8")
	f.must(p.terminate())
	f.waitUntilPaused(f.runBinary(kubeconfig), "incident 8")

	if got := takeWrites(); len(got) > 0 {
		t.Errorf("got the writes %q during the pause, want none except to Leases", got)
	}
	f.waitForDeployment("the edit to stay", hasImage("hotfix"))

	f.setPauseAnnotation("null")
	f.waitForDeployment("the WebApp's image, and the new ConfigMap", func(d *appsv1.Deployment) bool {
		return hasImage("web:1")(d) && toJSON(d.Spec.Template.Annotations) != toJSON(before.Spec.Template.Annotations)
	})
	f.waitForCondition("Ready", "False RollingOut")
	f.rollOut()
	f.waitForCondition("Ready", "True Available")
}

func TestPausedWebAppIsDrainedWhenItIsDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	p := f.runBinary(f.kubeconfigOf(f.control.Config()))
	f.createApp(drainForAnHour)
	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	f.setPauseAnnotation(`"incident 7"`)
	f.waitUntilPaused(p, "incident 7")

	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))

	f.waitForCondition("Progressing", "True Draining")
	f.waitForDeployment("no replicas", hasReplicas(0))
	f.rollOut()
	f.waitUntilAppIsGone()
}
