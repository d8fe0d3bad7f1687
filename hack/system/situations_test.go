package system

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
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// What an engineer on call meets, on a control plane where Deployments get pods: the first line of the response names the
// cause, and the last one the way out. TestExplainStandby has one more: a process that does not lead.
func TestSituations(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	if err := control.ApplyFile(t.Context(), "../../manifests/crd"); err != nil { // and no Gateway API
		t.Fatal(err)
	}

	for name, situation := range map[string]struct {
		kind    string // to explain; the default is webapp
		arrange func(*fixture)
		want    []string // with $ns for the namespace
	}{
		"converged": {
			arrange: func(f *fixture) { f.createApp() },
			want:    []string{"converged: all 2 pods are up to date and available\n", "→ There is nothing to do."},
		},
		"missing ConfigMap": {
			arrange: func(f *fixture) { f.createApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "settings" }) },
			want:    []string{`blocked: ConfigMap "settings" does not exist`, fixTheCause},
		},
		"undecodable": {
			arrange: func(f *fixture) { f.createApp(); f.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`) },
			want: []string{
				`blocked: /spec/drainTimeout is "1": `,
				`→ kubectl patch webapps.platform.tejo.dev web --namespace=$ns --type=json -p '`,
				`'`,
			},
		},
		"crash loop": {
			arrange: (*fixture).crash,
			want: []string{
				"blocked: exits with code 137: OOMKilled (container app of pod web-",
				"• status      not Ready for ",
				"→ kubectl logs web-",
				" -n $ns -c app --previous",
			},
		},
		"between two restarts": {
			arrange: (*fixture).restartAContainer,
			want: []string{
				"converged: ",
				"ago, restart 12: exits with code 137: OOMKilled (container app of pod web-",
				"→ kubectl logs web-",
				" -n $ns -c app --previous",
			},
		},
		"between two evictions": {
			arrange: (*fixture).evictAPod,
			want:    []string{"converged: ", "ago, evicted (pod web-", "exceeds the limit", "→ kubectl describe pod web-", " -n $ns"},
		},
		"admission webhook": {
			arrange: (*fixture).refuseDeployments,
			want: []string{
				`blocked: admission webhook "images.example.com" denied the request: image "web:1" has no signature. Sign it.` + "\n",
				fixTheCause,
			},
		},
		"foreign child": {
			arrange: func(f *fixture) { f.createService("web", 80); f.createApp() },
			want: []string{
				`blocked: services "web" already exists, controlled by nobody and not by WebApp web. It may be in use`,
				fixTheCause,
			},
		},
		"quota": {
			arrange: func(f *fixture) { f.limitPodsTo(1); f.createApp() },
			want:    []string{"blocked: exceeded quota: small", `(pods "web-`, fixTheCause},
		},
		"finalizer": {
			arrange: (*fixture).deleteWhatIsHeld,
			want: []string{
				"blocked: deleted, but held by the finalizer example.com/backup\n",
				"→ The controller that set it has to remove it. Find out why it does not.",
			},
		},
		"rollout stuck": {
			arrange: (*fixture).rollOutWhatIsNeverReady,
			want: []string{
				"blocked: not ready in phase Running (pod web-",
				"the probe fails\n",
				"→ kubectl describe pod web-",
				" -n $ns",
			},
		},
		"rollout paused": {
			arrange: (*fixture).pause,
			want:    []string{"blocked: the Deployment is paused. Resume it: kubectl rollout resume deployment/web -n $ns\n", fixTheCause},
		},
		"no watch": {
			arrange: (*fixture).failWatches,
			want: []string{
				"broken: the cache of ",
				": no route to host\n",
				"→ Fix the connection or the permission. The controller then continues by itself.",
			},
		},
		"no Gateway API": {
			kind:    "applicationroute",
			arrange: func(f *fixture) { f.createRoute("web", "", "shop") },
			want: []string{
				"blocked: the CRD httproutes.gateway.networking.k8s.io is not installed. Install or upgrade the Gateway API.\n",
				fixTheCause,
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, control)
			f.startControllers()
			situation.arrange(f)
			var want []string
			for _, text := range situation.want {
				want = append(want, strings.ReplaceAll(text, "$ns", f.ns))
			}
			f.waitForExplanation(f.debugHandler(), cmp.Or(situation.kind, "webapp"), want...)
		})
	}
}

// patchPodStatus waits for a pod for which statusFor returns a status, and patches it with that.
func (f *fixture) patchPodStatus(namespace, what string, statusFor func(*corev1.Pod) (status string)) {
	f.Helper()
	poll.Eventually(f, what, func() error {
		pods, err := f.kube.CoreV1().Pods(namespace).List(f.Context(), metav1.ListOptions{})
		f.must(err)
		for _, p := range pods.Items {
			if status := statusFor(&p); status != "" {
				_, err := f.kube.CoreV1().Pods(namespace).Patch(f.Context(), p.Name, types.StrategicMergePatchType,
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
func (f *fixture) createAppWithPodStatus(status string) {
	f.createApp()
	f.patchPodStatus(f.ns, "a pod that runs", func(p *corev1.Pod) string {
		if p.Status.Phase != corev1.PodRunning {
			return ""
		}
		return strings.ReplaceAll(status, "NOW", time.Now().Format(time.RFC3339))
	})
}

func (f *fixture) crash() { f.createAppWithPodStatus(crashing) }

func (f *fixture) restartAContainer() {
	f.createAppWithPodStatus(`{"containerStatuses": [{"name": "app", "image": "web:1", "imageID": "", "ready": true, "restartCount": 12,
		"state": {"running": {"startedAt": "NOW"}},
		"lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137, "finishedAt": "NOW"}}}]}`)
}

// evictAPod does what a kubelet does. The pod stays, and the ReplicaSet replaces it.
func (f *fixture) evictAPod() {
	f.createAppWithPodStatus(`{"phase": "Failed", "reason": "Evicted", "message": "Usage of EmptyDir volume tmp exceeds the limit 1Mi.",
		"conditions": [{"type": "Ready", "status": "False", "reason": "PodFailed", "lastTransitionTime": "NOW"}]}`)
}

// refuseDeployments runs an admission webhook that denies new Deployments, as a policy controller might, and creates the WebApp.
func (f *fixture) refuseDeployments() {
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
	f.must(err)
	f.must(f.control.Apply(f.Context(), fmt.Appendf(nil, `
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
`, webhook.URL, ca, f.ns)))
	poll.Eventually(f, "the API server to call the webhook", func() error {
		_, err := f.deployments().Create(f.Context(), newDeployment("probe"), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return contains(fmt.Sprint(err), "denied the request")
	})
	f.createApp()
}

func (f *fixture) limitPodsTo(count int) {
	const quota = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: small, namespace: %s}, spec: {hard: {pods: %d, secrets: 0}}}"
	f.must(f.control.Apply(f.Context(), fmt.Appendf(nil, quota, f.ns, count)))
	poll.Eventually(f, "the API server to enforce the quota", func() error {
		probe := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "probe"}}
		_, err := f.kube.CoreV1().Secrets(f.ns).Create(f.Context(), probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return contains(fmt.Sprint(err), "exceeded quota")
	})
}

func (f *fixture) deleteWhatIsHeld() {
	f.createApp()
	f.waitForCondition("Ready", "True Available")
	patch := []byte(`[{"op":"add","path":"/metadata/finalizers/-","value":"example.com/backup"}]`)
	_, err := f.apps.Patch(f.Context(), "web", types.JSONPatchType, patch, metav1.PatchOptions{})
	f.must(err)
	f.must(f.apps.Delete(f.Context(), "web", metav1.DeleteOptions{}))
}

// rollOutWhatIsNeverReady plays the kubelet for a pod that kwok does not see, since it has no node.
func (f *fixture) rollOutWhatIsNeverReady() {
	f.createApp()
	f.waitForCondition("Ready", "True Available")
	f.patchDeployment(types.StrategicMergePatchType,
		`{"spec": {"progressDeadlineSeconds": 1, "template": {"spec": {"nodeSelector": {"disk": "none"}}}}}`)
	f.patchPodStatus(f.ns, "a pod without a node", func(p *corev1.Pod) string {
		if p.Spec.NodeSelector == nil || len(p.Status.Conditions) == 0 {
			return ""
		}
		return `{"phase": "Running", "conditions": [
			{"type": "PodScheduled", "status": "True"},
			{"type": "Ready", "status": "False", "message": "the probe fails"}]}`
	})
	f.waitForCondition("Degraded", "True ProgressDeadlineExceeded")
}

func (f *fixture) pause() {
	f.createApp()
	f.waitForCondition("Ready", "True Available")
	f.patchDeployment(types.MergePatchType, `{"spec": {"paused": true}}`)
	f.patchApp(`{"image": "web:2"}`)
}

func (f *fixture) failWatches() {
	f.stopControllers()
	f.setFault(func(r *http.Request) error {
		if r.URL.Query().Has("watch") {
			return errors.New("no route to host")
		}
		return nil
	})
	f.startControllers()
	f.createApp()
}
