package explain

import (
	"cmp"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestSituations covers the problems that an on-call engineer meets, on a control plane where
// Deployments get pods. The first line of each explanation must name the cause, and the last line
// must name the fix. TestExplainStandby covers one more situation, a process that is not the
// leader.
func TestSituations(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	if err := control.ApplyFile(t.Context(), "../../../manifests/crd"); err != nil { // and no Gateway API
		t.Fatal(err)
	}

	for name, situation := range map[string]struct {
		kind    string // to explain; the default is webapp
		arrange func(*e2e.Fixture)
		want    []string // with $ns for the namespace
	}{
		"converged": {
			arrange: func(f *e2e.Fixture) { f.CreateApp() },
			want:    []string{"converged: all 2 pods are up to date and available\n", "→ There is nothing to do."},
		},
		"missing ConfigMap": {
			arrange: func(f *e2e.Fixture) { f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "settings" }) },
			want:    []string{`blocked: ConfigMap "settings" does not exist`, fixTheCause},
		},
		"undecodable": {
			arrange: func(f *e2e.Fixture) { f.CreateApp(); f.CorruptApp("1") },
			want: []string{
				`blocked: /spec/drainTimeout is "1": `,
				`→ kubectl patch webapps.v1alpha1.platform.tejo.dev web --namespace=$ns --type=json -p '`,
				`'`,
			},
		},
		"crash loop": {
			arrange: crash,
			want: []string{
				"blocked: exits with code 137: OOMKilled (container app of pod web-",
				"• status      not Ready for ",
				"→ kubectl logs web-",
				" -n $ns -c app --previous",
			},
		},
		"between two restarts": {
			arrange: restartAContainer,
			want: []string{
				"converged: ",
				"ago, restart 12: exits with code 137: OOMKilled (container app of pod web-",
				"→ kubectl logs web-",
				" -n $ns -c app --previous",
			},
		},
		"between two evictions": {
			arrange: evictAPod,
			want:    []string{"converged: ", "ago, evicted (pod web-", "exceeds the limit", "→ kubectl describe pod web-", " -n $ns"},
		},
		"admission webhook": {
			arrange: refuseDeployments,
			want: []string{
				`blocked: admission webhook "images.example.com" denied the request: image "web:1" has no signature. Sign it.` + "\n",
				fixTheCause,
			},
		},
		"foreign child": {
			arrange: func(f *e2e.Fixture) { f.CreateService("web", 80); f.CreateApp() },
			want: []string{
				`blocked: services "web" already exists, controlled by nobody and not by WebApp web. It may be in use`,
				fixTheCause,
			},
		},
		"quota": {
			arrange: func(f *e2e.Fixture) { f.LimitPodsTo(1); f.CreateApp() },
			want:    []string{"blocked: exceeded quota: small", `(pods "web-`, fixTheCause},
		},
		"finalizer": {
			arrange: deleteWhatIsHeld,
			want: []string{
				"blocked: deleted, but held by the finalizer example.com/backup\n",
				"→ The controller that added the finalizer must remove it. Check why that controller has not done so.",
			},
		},
		"rollout stuck": {
			arrange: rollOutWhatIsNeverReady,
			want: []string{
				"blocked: not ready in phase Running (pod web-",
				"the probe fails\n",
				"→ kubectl describe pod web-",
				" -n $ns",
			},
		},
		"rollout paused": {
			arrange: pause,
			want:    []string{"blocked: the Deployment is paused. Resume it: kubectl rollout resume deployment/web -n $ns\n", fixTheCause},
		},
		"no watch": {
			arrange: failWatches,
			want: []string{
				"broken: the cache of ",
				": no route to host\n",
				"→ Fix the controller's API server connection or permissions. The controller then continues automatically.",
			},
		},
		"no Gateway API": {
			kind:    "applicationroute",
			arrange: func(f *e2e.Fixture) { f.CreateRoute("web", "", "shop") },
			want: []string{
				"blocked: the CRD httproutes.gateway.networking.k8s.io is not installed. Install or upgrade the Gateway API.\n",
				fixTheCause,
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, control)
			f.StartControllers()
			situation.arrange(f)
			var want []string
			for _, text := range situation.want {
				want = append(want, strings.ReplaceAll(text, "$ns", f.Namespace))
			}
			waitForExplanation(f, debugHandler(f), cmp.Or(situation.kind, "webapp"), want...)
		})
	}
}

// patchPodStatus waits until statusFor returns a status for some pod, and patches the pod with that
// status.
func patchPodStatus(f *e2e.Fixture, namespace, what string, statusFor func(*corev1.Pod) (status string)) {
	f.Helper()
	poll.Eventually(f, what, func() error {
		pods, err := f.Kube.CoreV1().Pods(namespace).List(f.Context(), metav1.ListOptions{})
		f.Must(err)
		for _, p := range pods.Items {
			if status := statusFor(&p); status != "" {
				_, err := f.Kube.CoreV1().Pods(namespace).Patch(f.Context(), p.Name, types.StrategicMergePatchType,
					[]byte(`{"status": `+status+`}`), metav1.PatchOptions{}, "status")
				return err
			}
		}
		return fmt.Errorf("got %d other pods, want such a pod", len(pods.Items))
	})
}

const crashing = `{"conditions": [{"type": "Ready", "status": "False"}],
	"containerStatuses": [{"name": "app", "image": "web:1", "imageID": "",
	"state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 5m0s"}},
	"lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}]}`

// createAppWithPodStatus creates the WebApp, and patches the status of one of its pods once that runs.
func createAppWithPodStatus(f *e2e.Fixture, status string) {
	f.CreateApp()
	patchPodStatus(f, f.Namespace, "a pod that runs", func(p *corev1.Pod) string {
		if p.Status.Phase != corev1.PodRunning {
			return ""
		}
		return strings.ReplaceAll(status, "NOW", time.Now().Format(time.RFC3339))
	})
}

func crash(f *e2e.Fixture) { createAppWithPodStatus(f, crashing) }

func restartAContainer(f *e2e.Fixture) {
	createAppWithPodStatus(f, `{"containerStatuses": [{"name": "app", "image": "web:1", "imageID": "", "ready": true, "restartCount": 12,
		"state": {"running": {"startedAt": "NOW"}},
		"lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137, "finishedAt": "NOW"}}}]}`)
}

// evictAPod marks a pod as evicted, as a kubelet does. The pod object stays, and the ReplicaSet
// creates a replacement.
func evictAPod(f *e2e.Fixture) {
	createAppWithPodStatus(f, `{"phase": "Failed", "reason": "Evicted", "message": "Usage of EmptyDir volume tmp exceeds the limit 1Mi.",
		"conditions": [{"type": "Ready", "status": "False", "reason": "PodFailed", "lastTransitionTime": "NOW"}]}`)
}

// refuseDeployments runs an admission webhook that denies new Deployments, as a policy controller might, and creates the WebApp.
func refuseDeployments(f *e2e.Fixture) {
	webhook := httptest.NewTLSServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		var review admissionv1.AdmissionReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			return // the controller goes on trying while the test ends and this server closes
		}
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Result: &metav1.Status{
			Code: http.StatusForbidden, Reason: metav1.StatusReasonForbidden, Message: `image "web:1" has no signature. Sign it.`}}
		_ = json.NewEncoder(rw).Encode(review) // the API server reports a broken response
	}))
	f.Cleanup(webhook.Close)
	ca, err := json.Marshal(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw}))
	f.Must(err)
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: images}
webhooks:
- name: images.example.com
  clientConfig: {url: %q, caBundle: %s}
  rules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE]}]
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %s}}
  admissionReviewVersions: [v1]
  sideEffects: None
`, webhook.URL, ca, f.Namespace)))
	poll.Eventually(f, "the API server to call the webhook", func() error {
		_, err := f.Deployments().Create(f.Context(), e2e.NewDeployment("probe"), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return e2e.Contains(fmt.Sprint(err), "denied the request")
	})
	f.CreateApp()
}

func deleteWhatIsHeld(f *e2e.Fixture) {
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")
	patch := []byte(`[{"op":"add","path":"/metadata/finalizers","value":["example.com/backup"]}]`)
	_, err := f.WebApps.Patch(f.Context(), "web", types.JSONPatchType, patch, metav1.PatchOptions{})
	f.Must(err)
	f.Must(f.WebApps.Delete(f.Context(), "web", metav1.DeleteOptions{}))
}

// rollOutWhatIsNeverReady rolls out a pod that never becomes ready. The pod has no node, so kwok
// ignores it and the test can write its status.
func rollOutWhatIsNeverReady(f *e2e.Fixture) {
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")
	f.PatchDeployment(types.StrategicMergePatchType,
		`{"spec": {"progressDeadlineSeconds": 1, "template": {"spec": {"nodeSelector": {"disk": "none"}}}}}`)
	patchPodStatus(f, f.Namespace, "a pod without a node", func(p *corev1.Pod) string {
		if p.Spec.NodeSelector == nil || len(p.Status.Conditions) == 0 {
			return ""
		}
		return `{"phase": "Running", "conditions": [
			{"type": "PodScheduled", "status": "True"},
			{"type": "Ready", "status": "False", "message": "the probe fails"}]}`
	})
	f.WaitForCondition("Degraded", "True ProgressDeadlineExceeded")
}

func pause(f *e2e.Fixture) {
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")
	f.PatchDeployment(types.MergePatchType, `{"spec": {"paused": true}}`)
	f.PatchApp(`{"image": "web:2"}`)
}

func failWatches(f *e2e.Fixture) {
	f.StopControllers()
	f.SetFault(func(r *http.Request) error {
		if r.URL.Query().Has("watch") {
			return errors.New("no route to host")
		}
		return nil
	})
	f.StartControllers()
	f.CreateApp()
}
